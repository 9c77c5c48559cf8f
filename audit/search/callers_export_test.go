package search

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
)

const (
	// TableOffset is where the table of callers begins in a segment's file.
	TableOffset = tableOffset
	// SegmentLines is the number of lines in a segment.
	SegmentLines = segmentBlocks * blockLines
)

// FrameOf returns the frame that has a key's rows.
func FrameOf(account, arn string) int { return frameOf(string(appendFields(nil, account, arn))) }

// A Table is the table of one segment, for benchmarks.
type Table struct {
	*table
	number uint64
}

func NewTable(number uint64) Table { return Table{newTable(number * SegmentLines), number} }

func (t Table) Add(e *Event) { t.add(int((e.Seq-1)/blockLines%segmentBlocks), e) }

// AddMany counts an event as the last of so many calls in all blocks.
func (t Table) AddMany(e *Event, calls uint64) {
	t.row(t.keyOf(e, e.Resources[0].ARN)).add(callCount{calls, e.Time, e.Seq, math.MaxUint64})
}

func (t Table) Encode() []byte {
	var b bytes.Buffer
	_ = t.write(&b, t.number) // a buffer does not fail
	return b.Bytes()
}

// WriteSparse writes the segment's file with a hole in place of its Bloom filter.
func (t Table) WriteSparse(dir string, first, last int64) error {
	s := newSegment(t.number)
	s.times[0] = span{first, last}
	filters := bytes.NewBuffer(make([]byte, 0, tableOffset))
	_ = s.write(filters) // a buffer does not fail
	f, err := os.Create(filepath.Join(dir, segmentInfo{number: t.number, times: s.times[0]}.name()))
	if err != nil {
		return err
	}
	_, headErr := f.Write(filters.Bytes()[:headBytes])
	_, tableErr := f.WriteAt(t.Encode(), tableOffset)
	return errors.Join(headErr, tableErr, f.Close())
}
