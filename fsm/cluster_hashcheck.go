package fsm

import (
	"errors"
	"sync/atomic"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// HashCheck makes every node keep a checkpoint of its state, whose digests the nodes then compare
// outside of the log. In stored data, the fields may have the leader's previous checkpoint.
// New commands leave them zero, and Apply ignores them: a wrong digest in the log would
// stop every node, again at each replay.
type HashCheck struct {
	PrevIndex  uint64   `cbor:"1,keyasint"`
	PrevDigest [32]byte `cbor:"2,keyasint"`
}

func (HashCheck) command() (Type, uint8) { return TypeHashCheck, 1 }

func (c HashCheck) check() error {
	if c.PrevIndex == 0 && c.PrevDigest != [32]byte{} {
		return errors.New("a digest of no state")
	}
	return nil
}

func hashCheck(t *txn, _ *HashCheck) (*awstypes.Error, error) {
	t.checkpoint = true
	return nil, nil
}

// A checkpoint is the state after a HashCheck. Its digest is computed when it is first
// needed, so that the applying goroutine need not do it. Then the state is released.
type checkpoint struct {
	index  uint64
	root   atomic.Pointer[root]
	digest atomic.Pointer[[32]byte]
}

// setCheckpoint keeps the state as the one to compare next.
func (s *state) setCheckpoint(index uint64) {
	r := s.freeze()
	r.index, r.check = index, nil // otherwise every checkpoint would keep the one before in memory
	c := &checkpoint{index: index}
	c.root.Store(r)
	s.check = c
}

// sum may be called by several goroutines. They compute the same digest, and the root is
// released only after the digest is stored.
func (c *checkpoint) sum() [32]byte {
	r := c.root.Load()
	if d := c.digest.Load(); d != nil {
		return *d
	}
	d := r.digest()
	c.digest.Store(&d)
	c.root.Store(nil)
	return d
}

// Check returns the index of the last applied HashCheck and the digest of the state right
// after it; 0 and zeroes if there was none. The first call after a HashCheck hashes what
// changed since the one before, and releases that state's memory.
func (m *Machine) Check() (index uint64, digest [32]byte) {
	c := m.published.Load().check
	if c == nil {
		return 0, digest
	}
	return c.index, c.sum()
}
