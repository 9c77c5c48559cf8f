package crypto

import (
	"errors"
	"hash/maphash"
	"math/big"
	"sync/atomic"
)

// Keys stay in memory for months, and one flipped bit would yield ciphertexts that nobody can decrypt.
// Each operation with a lasting result therefore checks its key after it has used it: against a
// checksum or, where a library hides the key's memory, by testing a result.

// ErrDamaged is returned by an operation whose key has changed in memory since it was opened.
var ErrDamaged = errors.New("kmsd: a key is damaged in this node's memory")

// The checksums use maphash because, unlike a CRC, it looks up no table by secret bytes.
var checksumSeed = maphash.MakeSeed()

func checksum(b []byte) uint64 { return maphash.Bytes(checksumSeed, b) }

func checksumString(s string) uint64 { return maphash.String(checksumSeed, s) }

func checksumValue[T comparable](v T) uint64 { return maphash.Comparable(checksumSeed, v) }

func checksumInt(n *big.Int) (sum uint64) {
	for _, word := range n.Bits() {
		sum = checksumValue([2]uint64{sum, uint64(word)})
	}
	return sum
}

// damage, embedded in an opened key, tells a MaterialCache that the key must be opened again.
type damage struct{ found atomic.Bool }

func (d *damage) isDamaged() bool { return d.found.Load() }

// markDamaged returns ErrDamaged.
func (d *damage) markDamaged() error {
	d.found.Store(true)
	return ErrDamaged
}

// noteDamage passes on the result of an operation, and marks the key if that has found it damaged.
func (d *damage) noteDamage(out []byte, err error) ([]byte, error) {
	if errors.Is(err, ErrDamaged) {
		d.found.Store(true)
	}
	return out, err
}
