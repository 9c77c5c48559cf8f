package cluster

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	kmscrypto "github.com/kmsd/kmsd/crypto"
)

// fileKeptRoots, inside a kept copy of the state, holds the root keys that the copy may need, sealed under
// the node's current one. It is there so that deleting the copy also deletes those keys.
const fileKeptRoots = "roots.sealed"

const purposeKeptRoots = "kmsd/kept-roots/v1"

// keepRoots keeps the copies of the state in a data directory readable with only k.current. It must run
// before the node loses the older keys.
func (d dataDir) keepRoots(k *rootKeys) error {
	copies, err := otherCopies(string(d), dirLostRaft) // a rotation waits until that one is gone
	if err != nil {
		return err
	}
	for _, path := range copies {
		kept := dataDir(path)
		roots, err := kept.readKeptRoots(k)
		if err != nil {
			return err
		}
		if roots == nil {
			roots = k.all()
		}
		if err := kept.write(fileKeptRoots, sealRoots(k.current, purposeKeptRoots, "", roots)); err != nil {
			return err
		}
	}
	return nil
}

// readKeptRoots returns nil if the copy has no such file, or none that k opens.
func (d dataDir) readKeptRoots(k *rootKeys) ([]*kmscrypto.Root, error) {
	sealed, err := d.read(fileKeptRoots)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	plain, err := k.Open(purposeKeptRoots, "", sealed)
	if err != nil {
		return nil, nil // damage must not block a rotation
	}
	return parseRoots(plain)
}

// rootsOfCopy returns the keys that may open a kept copy, given those of the node that has kept it.
func (d dataDir) rootsOfCopy(node *rootKeys) (*rootKeys, error) {
	kept, err := d.readKeptRoots(node)
	return &rootKeys{current: node.current, older: slices.Concat(node.older, kept)}, err
}

func (d dataDir) parent() dataDir { return dataDir(filepath.Dir(string(d))) }
