package trail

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

// NewParser returns the function with which a Follower parses lines.
func NewParser() func(line []byte, seq uint64) *Event { return new(Event).parseAt }

// ScrubPass returns the segments that are reread on a day.
var ScrubPass = scrubPass
