package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A StoredState is the replicated state that a node's files hold, including uncommitted entries.
type StoredState struct {
	NodeID  string
	Machine *fsm.Machine
	Keyring *kmscrypto.Keyring
	// IsNode is set for the directory of a whole node, as opposed to only Raft's files.
	IsNode bool
	// Others are the paths of further copies of the state inside the directory.
	Others []string
}

// raftFiles are the names by which a directory of Raft's files is recognized.
var raftFiles = []string{"raft.db", "snapshots"}

// HoldsState reports whether path is a node's data directory or a kept copy of its Raft files.
func HoldsState(path string) bool {
	return dataDir(path).hasAny(fileNode) || dataDir(path).hasAny(raftFiles...)
}

func (d dataDir) hasAny(names ...string) bool {
	for _, name := range names {
		if has, _ := d.has(name); has {
			return true
		}
	}
	return false
}

// ReadState replays a temporary copy of the files in path, which stay unchanged. path is the data directory
// of a node that is stopped or was removed, or a copy that a node has kept inside its own, such as
// raft.forgotten or before-recovery. That node may be running.
//
// known, unless it is nil, is a root key that makes the seal unnecessary if it is the node's. Otherwise
// openSeal is called.
func ReadState(ctx context.Context, path string, known *kmscrypto.Root, openSeal func() (seal.Sealer, error)) (*StoredState, error) {
	owner, raftDir, err := locateState(path)
	if err != nil {
		return nil, err
	}
	file, err := owner.readNode()
	if err != nil {
		return nil, err
	}
	temporary, err := os.MkdirTemp("", "kmsd-state-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temporary)
	if err := copyRaftFiles(raftDir, filepath.Join(temporary, dirRaft)); err != nil {
		return nil, err
	}
	roots, err := owner.readRoots(ctx, known, openSeal)
	if err == nil {
		roots, err = dataDir(raftDir).rootsOfCopy(roots)
	}
	if err != nil {
		return nil, err
	}
	out := &StoredState{NodeID: file.NodeID, Machine: fsm.New(), Keyring: kmscrypto.NewKeyring(file.ClusterID, roots.current, roots.older...)}
	out.IsNode = dataDir(path).hasAny(fileNode)
	if out.Others, err = otherCopies(path, raftDir); err != nil {
		return nil, err
	}
	if err := out.replay(ctx, dataDir(temporary)); err != nil {
		return nil, fmt.Errorf("reading the Raft files in %s: %w", raftDir, err)
	}
	return out, nil
}

// locateState returns the directory with the node's identity and root key, and the one with Raft's files.
func locateState(path string) (owner dataDir, raftDir string, err error) {
	path, err = filepath.Abs(path)
	if err != nil {
		return "", "", err
	}
	owner, raftDir = dataDir(path), path
	switch {
	case owner.hasAny(fileStateLoss) && owner.hasAny(dirLostRaft): // the new files hold nothing that was acknowledged
		raftDir = owner.path(dirLostRaft)
	case owner.hasAny(fileNode, dirRaft):
		raftDir = owner.path(dirRaft)
	}
	if !owner.hasAny(fileNode) {
		owner = dataDir(filepath.Dir(path))
	}
	switch _, err := os.ReadDir(raftDir); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", "", err
	case !dataDir(raftDir).hasAny(raftFiles...):
		return "", "", errors.New("the directory has no Raft files. If it holds backups, name one of them")
	case !owner.hasAny(fileNode):
		return "", "", errors.New("these Raft files can be read only inside the data directory of their node, which has its root key")
	}
	return owner, raftDir, nil
}

// copyRaftFiles refuses the files that a running node uses, and keeps the node from starting meanwhile.
func copyRaftFiles(from, to string) error {
	parent := dataDir(filepath.Dir(from))
	if filepath.Base(from) == dirRaft && parent.hasAny("lock") { // LockDir would create the file
		lock, err := durable.LockDir(string(parent))
		if errors.Is(err, durable.ErrLocked) {
			return errors.New("the node is running: stop it, and name a node of the cluster with --endpoint")
		}
		if err == nil { // otherwise the directory is read-only, as on a mounted image
			defer lock.Release() //nolint:errcheck // nothing was written
		}
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return fmt.Errorf("copying %s to a temporary directory (TMPDIR): %w", from, err)
	}
	return filepath.WalkDir(to, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if !entry.Type().IsRegular() { // root may be reading the directory of another user
			return fmt.Errorf("%s has a symbolic link, %s: replace it with the file itself", from, entry.Name())
		}
		return os.Chmod(path, durable.FileMode)
	})
}

// readRoots returns the root keys of the node in d.
func (d dataDir) readRoots(ctx context.Context, known *kmscrypto.Root, openSeal func() (seal.Sealer, error)) (*rootKeys, error) {
	file, err := d.readNode()
	if err != nil {
		return nil, err
	}
	current, err := d.read(fileCurrent)
	if err != nil {
		return nil, err
	}
	isCurrent := func(root *kmscrypto.Root) bool { return root != nil && root.ID() == strings.TrimSpace(string(current)) }
	candidates := []*kmscrypto.Root{known}
	if !isCurrent(known) {
		candidates = d.rootsFromSuccessor(ctx, known, openSeal)
	}
	if i := slices.IndexFunc(candidates, isCurrent); i >= 0 {
		return d.withOlder(file.NodeID, candidates[i])
	}
	sealer, err := openSeal()
	if err != nil {
		return nil, err
	}
	root, _, err := d.unseal(ctx, sealer, file)
	if err != nil {
		return nil, err
	}
	return d.withOlder(file.NodeID, root)
}

// rootsFromSuccessor returns the keys that a recovered node has for its former self in d, whose own seal
// may have been replaced since. It returns nil if there is no such node, or if that cannot be unsealed.
func (d dataDir) rootsFromSuccessor(ctx context.Context, known *kmscrypto.Root, openSeal func() (seal.Sealer, error)) []*kmscrypto.Root {
	if !d.parent().hasAny(fileNode) {
		return nil
	}
	roots, err := d.parent().readRoots(ctx, known, openSeal)
	if err == nil {
		roots, err = d.rootsOfCopy(roots)
	}
	if err != nil {
		return nil
	}
	return roots.all()
}

// otherCopies returns the subdirectories of path that hold a state, except for the one that was read.
func otherCopies(path, raftDir string) (others []string, err error) {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		inner := filepath.Join(path, entry.Name())
		read := entry.Name() == dirRaft || entry.Name() == filepath.Base(raftDir)
		if !read && (HoldsState(inner) || dataDir(inner).hasAny(dirRaft)) {
			others = append(others, inner)
		}
	}
	return others, err
}

// replay applies the Raft files in dir, which it may change.
func (s *StoredState) replay(ctx context.Context, dir dataDir) error {
	log := slog.New(slog.DiscardHandler)
	n := &Node{
		id: s.NodeID, clusterID: s.Keyring.ClusterID(), dir: dir, raftDir: dirRaft, machine: s.Machine, keyring: s.Keyring,
		cfg: Config{DataDir: string(dir), Logger: log}, log: log, clock: systemClock{},
		erasures: make(chan struct{}, 1), handlersSet: make(chan struct{}),
	}
	n.cfg.hooks.setDefaults()
	n.ctx, n.cancel = context.WithCancel(ctx)
	defer n.cancel()
	n.fatal = newFatalState(log, n.cancel)
	n.peers = newPeerTable(n)
	n.peers.stored.Store(&map[string]peer{})
	err := dir.clearRaft()
	if err == nil {
		err = n.openStores(n.raftConfig(nil))
	}
	if err == nil {
		a := n.applier()
		a.applied, a.restored = func(uint64) {}, func() {} // nothing serves this state
		_, err = n.replay(a)
	}
	if _, ok := errors.AsType[*entryError](err); ok {
		err = fmt.Errorf("%w. Keep these files: only a release that can apply that entry can read them", err)
	}
	if n.store != nil {
		err = errors.Join(err, n.store.Close())
	}
	return err
}
