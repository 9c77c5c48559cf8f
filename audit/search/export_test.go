package search

import (
	"math/bits"
	"time"
)

// SetBlockLines makes blocks of so many lines, so that small logs have many.
func (x *Index) SetBlockLines(n uint64) { x.blockLines = n }

// Tend completes the index at once, as Run does.
func (x *Index) Tend() {
	for _, l := range x.logs {
		for oldest := l.oldest(); ; {
			l.drop(oldest)
			number, ok := l.missing(oldest)
			if !ok {
				break
			}
			l.make(number)
		}
	}
}

// Clean deletes the files about logs that are gone, as Run does.
func (x *Index) Clean() { x.clean() }

// Request returns the request for the filters of some blocks.
func Request(first, count uint64) []byte { return blockRange{first, count}.encode() }

// Reencode parses a request and its answer, merges the filters into a segment, and encodes the
// answer again from that segment.
func Reencode(request, answer []byte) (_ []byte, ok bool) {
	r, ok := parseRange(request)
	if !ok {
		return nil, false
	}
	list, err := r.parseAnswer(answer)
	if err != nil {
		return nil, false
	}
	s, first := newSegment(0), int(r.first%segmentBlocks)
	for i := range list {
		s.merge(first+i, &list[i])
	}
	return r.answer(s.filters(first, len(list))), true
}

// Last returns the last line of a log that is indexed.
func (x *Index) Last(log string) uint64 { return x.last(log) }

// BlocksToRead returns how many blocks of a log's live segment a search reads.
func (x *Index) BlocksToRead(log string, q *Query) int {
	s := search{Query: q}
	return bits.OnesCount64(s.lookInto(x.log(log).live))
}

// NewParser returns the function with which a Follower parses lines.
func NewParser() func(line []byte, seq uint64) *Event { return new(Event).parseAt }

// DueForScrub returns the segments that a round rereads in a log of 400 days. unread says how long ago each was read.
func DueForScrub(unread []time.Duration) (numbers []uint64) {
	now := time.Now()
	finished := make([]segmentInfo, len(unread))
	for i := range finished {
		age := 400 * scrubEvery / time.Duration(len(unread)) * time.Duration(len(unread)-i)
		finished[i] = segmentInfo{number: uint64(i), times: span{last: now.Add(-age).Unix()}, notes: &segmentNotes{lastRead: now.Add(-unread[i])}}
	}
	for _, k := range dueForScrub(finished, now) {
		numbers = append(numbers, k.number)
	}
	return numbers
}
