package search

import (
	"bytes"
	"os"
)

// Answer answers a request that another node's FollowCopy made with Owner.Ask, from the index of
// the named log. It does not wait and reads no records: the answer has what the index has now,
// which may be nothing. It is at most 514 KiB long.
func (x *Index) Answer(log string, request []byte) []byte {
	l := x.log(log)
	r, ok := parseRange(request)
	if l == nil || !ok || l.firstLine() > r.first*l.blockLines+1 { // the copy may have lines that were deleted here
		return nil
	}
	list := l.filters(r)
	for i := range list {
		if !list[i].valid() {
			return r.answer(list[:i])
		}
	}
	return r.answer(list)
}

// filters returns the filters of the requested blocks, as far as they are complete.
func (l *logIndex) filters(r blockRange) []filter {
	number, first := r.first/segmentBlocks, int(r.first%segmentBlocks)
	if list, ok := l.liveFilters(r); ok {
		return list
	}
	if s := l.load(number); s != nil {
		return s.filters(first, int(r.count))
	}
	return nil
}

// liveFilters reports false if the blocks are not in the live segment.
func (l *logIndex) liveFilters(r blockRange) ([]filter, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	complete := l.last / l.blockLines
	if r.first/segmentBlocks != l.live.number || r.first >= complete {
		return nil, false
	}
	return l.live.filters(int(r.first%segmentBlocks), int(min(r.count, complete-r.first))), true
}

// load reads a finished segment. It returns nil if the file is missing or damaged.
func (l *logIndex) load(number uint64) *segment {
	path, ok := l.path(number)
	if !ok {
		return nil
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	in, s := bytes.NewReader(content), newSegment(number)
	s.times, err = readTimes(in, number)
	for i := 0; i < segmentPages && err == nil; i++ {
		s.pages[i], err = readPage(in, i)
	}
	if err != nil {
		return nil
	}
	return s
}
