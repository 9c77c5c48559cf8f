package search

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"math/bits"
)

const (
	// blockLines is the number of lines in a block, the unit in which a log is scanned.
	blockLines = 1024
	// segmentBlocks is how many such blocks a segment has: one for each bit of a cell.
	segmentBlocks = 64
)

// A segment indexes a range of a log. It records which blocks may contain an event with a given
// value, and each block's time span. Segment 0 begins with a log's first line.
//
// It is a bit-sliced Bloom filter: each block has a filter of the same size, and cell i holds bit i
// of every filter, so one lookup finds all candidate blocks. The four cells of a value are in one
// page, which has its own checksum, so a lookup reads 512 bytes. With 1,024 events per block, the
// false positive rate is about 1 in 5,000 for events on a few keys, and 1 in 500 for thousands of keys.
type segment struct {
	number uint64
	times  [segmentBlocks]span
	pages  [segmentPages]page
	added  [40]lastValue // by their position among an event's terms
	// callers is nil unless the segment is being built from records alone.
	callers *table
}

// A lastValue is a term of the previous event. It saves hashing, since most events have the same
// values as the previous one, except for their IDs.
type lastValue struct {
	block     int
	attribute Attribute
	value     []byte
}

const (
	segmentPages = 1024
	pageCells    = 63
	pageBytes    = 8 * (pageCells + 1)
)

type page [pageCells]uint64

// A span is the time range of some events, in seconds. It is empty if first is later than last.
type span struct{ first, last int64 }

var noTime = span{math.MaxInt64, math.MinInt64}

func (s *span) add(other span) { s.first, s.last = min(s.first, other.first), max(s.last, other.last) }

func newSegment(number uint64) *segment {
	s := &segment{number: number}
	for i := range s.times {
		s.times[i] = noTime
	}
	return s
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A slot locates a value's bits: a page, and four of its cells.
type slot struct {
	page  int
	cells [4]uint8
}

// slotOf returns the slot of an attribute's value.
func slotOf(a Attribute, value []byte) slot {
	hash := crc32.Update(uint32(a), castagnoli, value)
	mixed := uint64(hash) * 0x9e3779b97f4a7c15 // the golden ratio's fraction, as in Fibonacci hashing
	p := slot{page: int(hash % segmentPages)}
	for i := range p.cells {
		p.cells[i] = uint8(mixed >> (16 * i) & math.MaxUint16 * pageCells >> 16)
	}
	return p
}

// add adds an event of a block.
func (s *segment) add(block int, e *Event) {
	if s.callers != nil {
		s.callers.add(block, e)
	}
	s.times[block].add(span{e.Time, e.Time})
	bit, position := uint64(1)<<block, uint(0)
	e.terms(func(a Attribute, value []byte) {
		last := &s.added[position%uint(len(s.added))]
		position++
		if len(value) == 0 || last.block == block && last.attribute == a && bytes.Equal(last.value, value) {
			return
		}
		last.block, last.attribute, last.value = block, a, append(last.value[:0], value...)
		at := slotOf(a, value)
		for _, cell := range at.cells {
			s.pages[at.page][cell] |= bit
		}
	})
}

// blocks returns the blocks that may have the value, one bit each.
func (p *page) blocks(at slot) uint64 {
	found := ^uint64(0)
	for _, cell := range at.cells {
		found &= p[cell]
	}
	return found
}

// A segment file consists of a header and the pages, each followed by a checksum. The table of
// callers comes last, if there is one. Numbers are little-endian.
const (
	// segmentMagic must change whenever Event.terms does. A file with a different magic is rebuilt
	// from the log.
	segmentMagic = "kmsdtrl3"
	headBytes    = len(segmentMagic) + 8 + 16*segmentBlocks + 8
)

var errDamaged = errors.New("the index file is damaged")

// write writes the file's content.
func (s *segment) write(out io.Writer) error {
	b := append(make([]byte, 0, headBytes), segmentMagic...)
	b = binary.LittleEndian.AppendUint64(b, s.number)
	for _, t := range s.times {
		b = binary.LittleEndian.AppendUint64(b, uint64(t.first))
		b = binary.LittleEndian.AppendUint64(b, uint64(t.last))
	}
	if _, err := out.Write(appendSum(b, s.number)); err != nil {
		return err
	}
	for i := range s.pages {
		b = b[:0]
		for _, cell := range s.pages[i] {
			b = binary.LittleEndian.AppendUint64(b, cell)
		}
		if _, err := out.Write(appendSum(b, uint64(i))); err != nil {
			return err
		}
	}
	if s.callers == nil {
		return nil
	}
	return s.callers.write(out, s.number)
}

// appendSum appends the checksum of b, combined with n, the number of the segment or page.
func appendSum(b []byte, n uint64) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(crc32.Checksum(b, castagnoli))<<32|n&math.MaxUint32)
}

// checked verifies b's checksum and returns b without it.
func checked(b []byte, n uint64) ([]byte, error) {
	content := b[:len(b)-8]
	if string(appendSum(content[:len(content):len(content)], n)[len(content):]) != string(b[len(content):]) {
		return nil, errDamaged
	}
	return content, nil
}

// readTimes reads the head of a segment's file.
func readTimes(in io.ReaderAt, number uint64) (times [segmentBlocks]span, err error) {
	b, err := readPart(in, 0, headBytes, number)
	if err != nil {
		return times, err
	}
	rest := b[len(segmentMagic)+8:]
	if string(b[:len(segmentMagic)]) != segmentMagic || binary.LittleEndian.Uint64(b[len(segmentMagic):]) != number {
		return times, errDamaged
	}
	for i := range times {
		times[i].first = int64(binary.LittleEndian.Uint64(rest[16*i:]))
		times[i].last = int64(binary.LittleEndian.Uint64(rest[16*i+8:]))
	}
	return times, nil
}

// readPage reads a page of a segment's file.
func readPage(in io.ReaderAt, number int) (p page, err error) {
	b, err := readPart(in, int64(headBytes+number*pageBytes), pageBytes, uint64(number))
	if err != nil {
		return p, err
	}
	for i := range p {
		p[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return p, nil
}

func readPart(in io.ReaderAt, at int64, size int, number uint64) ([]byte, error) {
	b := make([]byte, size)
	if _, err := in.ReadAt(b, at); err != nil {
		if errors.Is(err, io.EOF) {
			err = errDamaged
		}
		return nil, err
	}
	return checked(b, number)
}

// each calls f for every block in blocks.
func each(blocks uint64, f func(block int)) {
	for ; blocks != 0; blocks &= blocks - 1 {
		f(bits.TrailingZeros64(blocks))
	}
}
