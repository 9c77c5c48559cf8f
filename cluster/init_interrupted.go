package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/kmsd/kmsd/internal/durable"
)

// IDOf returns the ID of the cluster whose node is in dir. Otherwise it returns ErrNoNode, ErrJoining
// or ErrRemoved. It never writes to the directory, and the node may be running.
func IDOf(dir string) (string, error) {
	d := dataDir(dir)
	removed, removedErr := d.has(fileRemoved)
	node, nodeErr := d.has(fileNode)
	pending, pendingErr := d.has(filePending)
	switch err := errors.Join(removedErr, nodeErr, pendingErr); {
	case err != nil:
		return "", err
	case removed:
		return "", ErrRemoved
	case node:
		f, err := d.readNode()
		return f.ClusterID, err
	case pending:
		return "", ErrJoining
	}
	return "", ErrNoNode
}

// DiscardInterruptedInit removes what an interrupted Init has left in dir, including the files in
// announced, which its Announce function writes. It fails without removing anything if dir contains
// other files, or if a node has ever run there.
func DiscardInterruptedInit(dir string, announced ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	written := append([]string{dirTLS, dirSeal, dirRaft, fileGenesis, filePeers}, announced...)
	for _, e := range entries {
		if _, temporary := durable.Unfinished(e.Name()); !temporary && !slices.Contains(written, e.Name()) {
			return fmt.Errorf("%s is not empty: it contains %s", dir, e.Name())
		}
	}
	d := dataDir(dir)
	if err := os.Remove(d.path(dirRaft)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s may contain a node's Raft log: %w", dir, err)
	}
	for _, e := range entries {
		if err := os.RemoveAll(d.path(e.Name())); err != nil {
			return err
		}
	}
	return durable.SyncDir(dir)
}
