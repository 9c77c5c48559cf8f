package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
)

// A table keeps the sum of its records' checksums, so that a record that has changed in memory is
// noticed. Storing a record adds its checksum. Replacing or dropping one subtracts the checksum that
// it has at that time, so the sum stays wrong even after a command has copied the damage into a new
// record. The sums are neither replicated nor stored.

// ErrDamaged is returned if a record in memory is no longer what was stored.
var ErrDamaged = errors.New("fsm: a record is damaged in this node's memory")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(encoded []byte) uint64 { return uint64(crc32.Checksum(encoded, castagnoli)) }

// checksumOf returns the checksum of a record in its stored form, or 0 for nil.
func checksumOf(scratch *bytes.Buffer, rec record) uint64 {
	if rec == nil {
		return 0
	}
	encodeStored(scratch, rec)
	return checksum(scratch.Bytes())
}

// eachVerified yields the encoding of every record of a table in buf, until yield returns false. After
// the last record, it returns ErrDamaged if any of them is damaged.
func (r *root) eachVerified(number int, buf *bytes.Buffer, yield func() bool) error {
	t := r.tables[number]
	var sum uint64
	for rec := range t.eachStored {
		sum += checksumOf(buf, rec)
		if !yield() {
			return nil
		}
	}
	if t != nil && sum != t.checksums {
		return fmt.Errorf("%w (table %s)", ErrDamaged, collections[number].name)
	}
	return nil
}

// Verify reads every record, and returns ErrDamaged if one has changed since it was stored.
func (s *Snapshot) Verify() error {
	var buf bytes.Buffer
	for number := range s.root.tables {
		if err := s.root.eachVerified(number, &buf, func() bool { return true }); err != nil {
			return err
		}
	}
	return nil
}
