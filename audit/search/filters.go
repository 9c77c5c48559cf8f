package search

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
)

// A filter is the part of a segment that describes one block. It is the unit in which a log's owner
// shares its index with the nodes that have a copy of the log.
type filter struct {
	times span
	cells [segmentPages]uint64 // bit i of a page's word is the block's bit in cell i
}

// filters returns the filters of count blocks, from the first one on.
func (s *segment) filters(first, count int) []filter {
	list := make([]filter, count)
	for i := range list {
		list[i].times = s.times[first+i]
	}
	mask := uint64(1)<<count - 1
	for p := range s.pages {
		for c, cell := range &s.pages[p] {
			each(cell>>first&mask, func(i int) { list[i].cells[p] |= 1 << c })
		}
	}
	return list
}

// merge adds the events that a filter describes to a block.
func (s *segment) merge(block int, f *filter) {
	s.callers = nil // it would lack these events
	s.times[block].add(f.times)
	for p, cells := range &f.cells {
		each(cells, func(c int) { s.pages[p][c] |= 1 << block })
	}
}

// latestTime is the end of the year 9999, the latest time that a record can have.
const latestTime = 253402300799

// valid reports whether a block of records can have this filter.
func (f *filter) valid() bool {
	var used uint64
	for _, cells := range &f.cells {
		used |= cells
	}
	return used != 0 && used>>pageCells == 0 && 0 <= f.times.first && f.times.first <= f.times.last && f.times.last <= latestTime
}

// A blockRange is a request for the filters of consecutive blocks. Block 0 begins with a log's
// first line.
//
// A request consists of segmentMagic, first and count, so nodes whose releases index different
// values exchange nothing. An answer is empty, or repeats the request and continues with up to
// count filters: each has its two times and its cells. All numbers have 64 bits and are
// little-endian.
type blockRange struct{ first, count uint64 }

const (
	requestBytes = len(segmentMagic) + 16
	filterBytes  = 16 + 8*segmentPages
)

var errFilters = errors.New("the answer is not the part of the index that was requested")

func (r blockRange) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte(segmentMagic), r.first)
	return binary.LittleEndian.AppendUint64(b, r.count)
}

// parseRange reads a request. Its blocks must be in one segment.
func parseRange(request []byte) (r blockRange, ok bool) {
	b, ok := bytes.CutPrefix(request, []byte(segmentMagic))
	if !ok || len(request) != requestBytes {
		return r, false
	}
	r = blockRange{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
	return r, r.first < math.MaxUint64/blockLines-segmentBlocks && r.count <= segmentBlocks-r.first%segmentBlocks
}

// answer encodes the answer to a request.
func (r blockRange) answer(list []filter) []byte {
	if len(list) == 0 {
		return nil
	}
	b := append(make([]byte, 0, requestBytes+len(list)*filterBytes), r.encode()...)
	for i := range list {
		b = binary.LittleEndian.AppendUint64(b, uint64(list[i].times.first))
		b = binary.LittleEndian.AppendUint64(b, uint64(list[i].times.last))
		for _, cells := range &list[i].cells {
			b = binary.LittleEndian.AppendUint64(b, cells)
		}
	}
	return b
}

// parseAnswer reads the answer to a request.
func (r blockRange) parseAnswer(answer []byte) ([]filter, error) {
	if len(answer) == 0 {
		return nil, nil
	}
	b, ok := bytes.CutPrefix(answer, r.encode())
	if !ok || len(b) == 0 || len(b)%filterBytes != 0 || uint64(len(b)/filterBytes) > r.count {
		return nil, errFilters
	}
	list := make([]filter, len(b)/filterBytes)
	for i := range list {
		list[i].parse(b[i*filterBytes:])
		if !list[i].valid() {
			return nil, errFilters
		}
	}
	return list, nil
}

func (f *filter) parse(b []byte) {
	f.times = span{int64(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:]))}
	for p := range f.cells {
		f.cells[p] = binary.LittleEndian.Uint64(b[16+8*p:])
	}
}
