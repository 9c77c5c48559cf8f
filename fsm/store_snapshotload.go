package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"
)

// Restore replaces the state with the snapshot in r, which it reads to EOF. The new state is built
// separately and published once the whole stream has been read and its checksum verified. Until
// then, and after a failure, views see the old state. A successful restore also restarts a stopped
// machine. Errors wrap ErrUndecodable or ErrInconsistent, or come from r.
//
// The state never rolls back: a machine that has not stopped keeps its state if that is newer than
// the snapshot.
func (m *Machine) Restore(r io.Reader) error {
	return m.RestoreWith(r, func(n int, work func(int)) {
		for i := range n {
			work(i)
		}
	})
}

// RestoreWith is like Restore, but lets the caller supply concurrency, so that records are decoded
// while others are inserted into the state. run must call work for each number below n, in any
// order and from any goroutines, and return when all calls have returned.
func (m *Machine) RestoreWith(r io.Reader, run func(n int, work func(i int))) error {
	l := &loader{r: bufio.NewReaderSize(r, persistChunk), sum: sha256.New(), state: state{epoch: 1}, run: run}
	if err := l.load(); err != nil {
		return fmt.Errorf("restoring snapshot: %w", err)
	}
	if m.stopped == nil && l.state.index < m.state.index {
		return nil
	}
	m.state, m.stopped = l.state, nil
	m.publish()
	return nil
}

// loader reads one snapshot. While it puts some records into the state, the next ones are
// decoded.
type loader struct {
	r     *bufio.Reader
	sum   hash.Hash
	count uint64
	buf   []byte
	state state
	run   func(n int, work func(i int))
	// chunks rotate through a pipeline: one is being read, one decoded, and one inserted into the
	// state.
	chunks [3]chunk
	// before is the last record that was inserted into the state. Its rec is nil at the start of a
	// table.
	before loadedRecord
}

func (l *loader) load() error {
	if err := l.header(); err != nil {
		return err
	}
	last := uint8(0)
	for {
		number, err := l.read(1)
		if err != nil {
			return err
		}
		if number[0] == 0 {
			return l.trailer()
		}
		if number[0] <= last {
			return fmt.Errorf("%w: table %d after table %d", ErrInconsistent, number[0], last)
		}
		last = number[0]
		if err := l.table(last); err != nil {
			return fmt.Errorf("table %d: %w", last, err)
		}
	}
}

func (l *loader) header() error {
	magic, err := l.read(len(snapshotMagic))
	if err != nil {
		return err
	}
	if string(magic) != snapshotMagic {
		return fmt.Errorf("%w: not a snapshot", ErrUndecodable)
	}
	item, err := l.item()
	if err != nil {
		return err
	}
	var h snapshotHeader
	if err := decode(item, &h); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	if h.Format != snapshotFormat || h.Version > snapshotVersion {
		return fmt.Errorf("%w: snapshot format %d version %d; this build reads format %d up to version %d",
			ErrUndecodable, h.Format, h.Version, snapshotFormat, snapshotVersion)
	}
	l.state.index, l.state.time, l.state.floor, l.state.seed = h.Index, h.Time, h.Index, h.Seed
	if h.CheckIndex != 0 {
		l.state.check = &checkpoint{index: h.CheckIndex}
		l.state.check.digest.Store(&h.CheckDigest)
	}
	return nil
}

// chunkRecords limits the number of records in a chunk.
const chunkRecords = 4096

// A chunk is a run of consecutive records of a table. Its buffers are reused for later chunks.
type chunk struct {
	items []loadedRecord
	n     int    // the number of items in use
	text  []byte // the encodings of all items
}

// A loadedRecord is a record that was read from a snapshot.
type loadedRecord struct {
	begin, end   int // offsets in chunk.text
	rec          record
	checksum     uint64
	seeded       []byte // seed ‖ ID
	slot         slot
	indexEntries []indexEntry
	owners       []slot // the slots of the owners of indexEntries
	err          error
	encoded      bytes.Buffer // scratch space for the canonical encoding check
}

// table reads one table's records. They must be in the ascending order in which Persist writes
// them, which also rules out duplicates.
func (l *loader) table(number uint8) error {
	c, ok := collectionOf(number)
	if !ok {
		return fmt.Errorf("%w: unknown table", ErrUndecodable)
	}
	l.before.rec = nil
	empty, read, decoded := &l.chunks[0], &l.chunks[1], &l.chunks[2]
	more := true
	for more || read.n+decoded.n > 0 {
		var storeErr, readErr error
		l.run(2+read.n, func(i int) {
			switch {
			case i == 0:
				storeErr = l.store(number, decoded)
			case i > 1:
				read.open(number, c, &read.items[i-2], &l.state)
			case more:
				more, readErr = l.fill(empty)
			}
		})
		if err := cmp.Or(storeErr, readErr); err != nil {
			return err
		}
		decoded.n = 0
		empty, read, decoded = decoded, empty, read
	}
	return nil
}

// fill reads the encodings of the next records, and returns whether more follow.
func (l *loader) fill(p *chunk) (more bool, err error) {
	p.text = p.text[:0]
	for ; p.n < chunkRecords && len(p.text) < maxRecord; p.n++ {
		text, err := l.item()
		if err != nil || len(text) == 0 {
			return false, err
		}
		if p.n == len(p.items) {
			p.items = append(p.items, loadedRecord{})
		}
		p.items[p.n].begin = len(p.text)
		p.text = append(p.text, text...)
		p.items[p.n].end = len(p.text)
	}
	return true, nil
}

// open decodes a record. Other records of the chunk may be decoded concurrently.
func (p *chunk) open(number uint8, c collection, item *loadedRecord, s *state) {
	text := p.text[item.begin:item.end]
	rec := decodeFast(number, text, &item.encoded)
	item.err = nil
	if rec == nil {
		rec = c.blank()
		item.err = decodeWith(&item.encoded, text, rec)
	}
	if item.err != nil {
		return
	}
	if part, ok := rec.(*stagedPart); ok {
		part.opened, item.err = part.open()
		if item.err != nil {
			item.err = fmt.Errorf("%w: %w", ErrInconsistent, item.err)
			return
		}
	}
	item.rec, item.checksum = rec, checksum(text)
	item.seeded = rec.appendID(s.seeded(item.seeded[:0]))
	item.slot = slotOf(item.seeded)
	item.indexEntries, item.owners = nil, item.owners[:0]
	if c.indexEntries != nil {
		item.indexEntries = c.indexEntries(unpacked(rec))
	}
	for i, p := range item.indexEntries {
		if _, ok := rec.(*packedKey); ok {
			item.indexEntries[i].key = strings.Clone(p.key) // or the index would also retain the material's ID (unpackIDs)
		}
		item.owners = append(item.owners, s.ownerSlot(p))
	}
}

// store puts decoded records into the state.
func (l *loader) store(number uint8, p *chunk) error {
	for i := range p.n {
		item := &p.items[i]
		if item.err != nil {
			return fmt.Errorf("record %d: %w", l.count, item.err)
		}
		if item.rec.mod() > l.state.index || !l.before.precedes(item) {
			return fmt.Errorf("%w: record %d is out of order or newer than the snapshot", ErrInconsistent, l.count)
		}
		stored, _ := l.state.store(number, item.rec.mod(), item.rec, item.seeded, item.slot)
		l.state.tables[number].checksums += item.checksum
		for i, p := range item.indexEntries {
			l.state.addIndexEntry(p, item.owners[i], stored.mod(), stored, p.weight)
		}
		l.before.rec, l.before.slot = item.rec, item.slot
		l.before.seeded = append(l.before.seeded[:0], item.seeded...)
		l.count++
	}
	return nil
}

// precedes reports whether r sorts before next in their table. If r has no record, it precedes
// everything.
func (r *loadedRecord) precedes(next *loadedRecord) bool {
	if r.rec == nil {
		return true
	}
	return cmp.Or(
		cmp.Compare(r.slot.group, next.slot.group),
		cmp.Compare(r.slot.leaf, next.slot.leaf),
		bytes.Compare(r.seeded, next.seeded),
	) < 0
}

func (l *loader) trailer() error {
	number, err := l.read(8)
	if err != nil {
		return err
	}
	if n := binary.BigEndian.Uint64(number); n != l.count {
		return fmt.Errorf("%w: %d records instead of %d", ErrInconsistent, l.count, n)
	}
	want := l.sum.Sum(nil)
	got, err := l.read(len(want))
	if err != nil {
		return err
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%w: wrong checksum", ErrInconsistent)
	}
	if _, err := l.r.ReadByte(); err != io.EOF {
		if err == nil {
			err = fmt.Errorf("%w: bytes after the end", ErrUndecodable)
		}
		return err
	}
	return nil
}

// item reads a length and that many bytes. They are valid until the next read.
func (l *loader) item() ([]byte, error) {
	b, err := l.read(4)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(b)
	if n > maxRecord {
		return nil, fmt.Errorf("%w: a record of %d bytes", ErrUndecodable, n)
	}
	return l.read(int(n))
}

func (l *loader) read(n int) ([]byte, error) {
	l.buf = slices.Grow(l.buf[:0], n)[:n]
	if _, err := io.ReadFull(l.r, l.buf); err != nil {
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return nil, fmt.Errorf("%w: the stream ends early", ErrUndecodable)
		}
		return nil, err
	}
	l.sum.Write(l.buf)
	return l.buf, nil
}
