package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"iter"
)

// A snapshot is written as
//
//	magic (8 bytes)
//	length ‖ header
//	for every table that has records, in ascending order of numbers:
//	  table number (1 byte)
//	  length ‖ record, for every record in the order of shards and IDs
//	  length 0
//	table number 0
//	number of records (8 bytes)
//	SHA-256 over everything before it
//
// Lengths take 4 bytes, numbers are big-endian, and the header and records are deterministic CBOR.
// The stream is plaintext, so a caller that stores it must seal it.
//
// Empty tables are omitted, so that a build can read the snapshots of one with more tables
// as long as the state uses none of them. A build that encounters an unknown table or field refuses
// the whole snapshot.
const (
	snapshotMagic  = "kmsd-fsm"
	snapshotFormat = 1
	// snapshotVersion grows when snapshots get records that a reader must not ignore. A
	// new version is written only from a certain cluster version on, because members that
	// still run f8cddcc2 need snapshots as well.
	snapshotVersion = 1
	// maxRecord limits one record of a snapshot, in bytes. A record comes from one command, which
	// is smaller than 256 KiB.
	maxRecord = 1 << 20
)

type snapshotHeader struct {
	Format      uint32         `cbor:"1,keyasint"`
	Version     uint32         `cbor:"2,keyasint"`
	Index       uint64         `cbor:"3,keyasint"`
	Time        int64          `cbor:"4,keyasint"`
	Seed        [seedSize]byte `cbor:"5,keyasint"`
	CheckIndex  uint64         `cbor:"6,keyasint,omitempty"`
	CheckDigest [32]byte       `cbor:"7,keyasint,omitzero"`
}

// Snapshot is the state at one index. Taking one costs nothing; it stays valid,
// and keeps the memory of that state, as long as it is referenced.
type Snapshot struct{ root *root }

// Snapshot takes the published state.
func (m *Machine) Snapshot() *Snapshot { return &Snapshot{m.published.Load()} }

// Index returns the log index of the state.
func (s *Snapshot) Index() uint64 { return s.root.index }

// Digest returns the digest of the state.
func (s *Snapshot) Digest() [32]byte { return s.root.digest() }

// Time returns the machine's time in the state, in milliseconds since 1970.
func (s *Snapshot) Time() int64 { return s.root.time }

// View opens a view of the state.
func (s *Snapshot) View() *View { return newView(s.root) }

// Accounts returns how many accounts there are, closed ones included.
func (s *Snapshot) Accounts() int { return s.root.tables[tableAccounts].size() }

// Keys returns how many keys there are, in whatever state.
func (s *Snapshot) Keys() int { return s.root.tables[tableKeys].size() }

// EachKey yields every key, in no particular order.
func (s *Snapshot) EachKey() iter.Seq[*Key] { return each[*Key](s, tableKeys) }

// EachMaterial yields every key's materials, as EachKey does.
func (s *Snapshot) EachMaterial() iter.Seq[*Material] { return each[*Material](s, tableMaterials) }

// EachAccessKey yields every access key, as EachKey does.
func (s *Snapshot) EachAccessKey() iter.Seq[*AccessKey] { return each[*AccessKey](s, tableAccessKeys) }

// EachAccount yields every account, as EachKey does.
func (s *Snapshot) EachAccount() iter.Seq[*Account] { return each[*Account](s, tableAccounts) }

// eachRemoved yields every member that has left or was removed, as EachKey does.
func (s *Snapshot) eachRemoved() iter.Seq[*RemovedNode] { return each[*RemovedNode](s, tableRemoved) }

// EachAlias yields every alias, as EachKey does.
func (s *Snapshot) EachAlias() iter.Seq[*Alias] { return each[*Alias](s, tableAliases) }

// eachGrant yields every grant, as EachKey does.
func (s *Snapshot) eachGrant() iter.Seq[*Grant] { return each[*Grant](s, tableGrants) }

func each[R record](s *Snapshot, table uint8) iter.Seq[R] {
	return func(yield func(R) bool) {
		s.root.tables[table].each(func(rec record) bool { return yield(rec.(R)) })
	}
}

// Persist writes the snapshot to w. It may run concurrently with Apply. Equal states produce equal
// bytes. If a record is damaged, it returns ErrDamaged and leaves a stream that Restore refuses.
func (s *Snapshot) Persist(w io.Writer) error {
	p := &persister{w: w, sum: sha256.New()}
	h := snapshotHeader{Format: snapshotFormat, Version: snapshotVersion,
		Index: s.root.index, Time: s.root.time, Seed: s.root.seed}
	if c := s.root.check; c != nil {
		h.CheckIndex, h.CheckDigest = c.index, c.sum()
	}
	p.write([]byte(snapshotMagic))
	encode(&p.item, &h)
	p.writeItem()
	for number := range s.root.tables {
		if err := p.writeTable(s.root, number); err != nil {
			return fmt.Errorf("writing snapshot: %w", err)
		}
	}
	p.write([]byte{0})
	p.write(binary.BigEndian.AppendUint64(nil, p.count))
	p.write(p.sum.Sum(nil))
	p.flush()
	if p.err != nil {
		return fmt.Errorf("writing snapshot: %w", p.err)
	}
	return nil
}

// persister writes the stream in pieces of about 64 KiB and keeps the first
// error.
type persister struct {
	w     io.Writer
	sum   hash.Hash
	count uint64
	buf   bytes.Buffer // output that is not yet flushed
	item  bytes.Buffer
	size  [4]byte // of item
	err   error
}

const persistChunk = 64 << 10

func (p *persister) write(b []byte) {
	p.sum.Write(b)
	p.buf.Write(b)
	if p.buf.Len() >= persistChunk {
		p.flush()
	}
}

func (p *persister) flush() {
	if p.err == nil {
		_, p.err = p.w.Write(p.buf.Bytes())
	}
	p.buf.Reset()
}

// writeItem writes item with its length.
func (p *persister) writeItem() {
	p.write(binary.BigEndian.AppendUint32(p.size[:0], uint32(p.item.Len())))
	p.write(p.item.Bytes())
}

// writeTable returns ErrDamaged or nil. It also verifies an empty table, whose last record may have
// been copied before it was dropped.
func (p *persister) writeTable(r *root, number int) error {
	hasRecords := r.tables[number].size() > 0
	if hasRecords {
		p.write([]byte{uint8(number)})
		defer p.write([]byte{0, 0, 0, 0})
	}
	return r.eachVerified(number, &p.item, func() bool {
		p.writeItem()
		p.count++
		return p.err == nil
	})
}
