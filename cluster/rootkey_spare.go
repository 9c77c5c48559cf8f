package cluster

import (
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// fileSpareLost marks a node whose root key was sealed again without its offline spare seal. The next
// change of the seal removes it.
const fileSpareLost = "seal/spare-lost"

// SpareLost reports whether the offline spare seal of the node in dir has stopped working.
func SpareLost(dir string) bool { return dataDir(dir).spareLost() }

// spareLost also counts the seals, because stored data may have the marker beside a new spare.
func (d dataDir) spareLost() bool { return d.hasAny(fileSpareLost) && d.sealCount() < 2 }

// SealCount returns the number of seals that have sealed the root key of the node in dir, or 0 if that is unknown.
func SealCount(dir string) int { return dataDir(dir).sealCount() }

func (d dataDir) sealCount() int {
	id, err := d.currentRootID()
	if err != nil {
		return 0
	}
	sealed, err := d.read(rootFile(id))
	if err != nil {
		return 0
	}
	return seal.Copies(sealed)
}

// noteLostSpare marks a recovered node if it lacks a spare seal that its predecessor had, or had lost.
func (d dataDir) noteLostSpare(predecessor dataDir) error {
	if d.sealCount() < predecessor.sealCount() || predecessor.spareLost() {
		return d.write(fileSpareLost, nil)
	}
	return nil
}

func (d dataDir) forgetLostSpare() error {
	if !d.hasAny(fileSpareLost) {
		return nil
	}
	return durable.Remove(d.path(fileSpareLost))
}
