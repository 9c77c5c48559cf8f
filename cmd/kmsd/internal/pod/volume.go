package pod

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A volume is the pod's persistent volume. The node's data directory is directly below its root.
type volume struct {
	root, data string
}

const (
	// fileGeneration, in the root, holds the generation of the node in the data directory.
	fileGeneration = "generation"
	// dirNew, in the root, is where a new cluster's data directory is built.
	dirNew = "new"
	// prefixRemoved starts the names of removed nodes' directories, in the root.
	prefixRemoved = "removed-"

	lockPollInterval = 50 * time.Millisecond
)

func newVolume(data string) volume {
	data = filepath.Clean(data)
	return volume{root: filepath.Dir(data), data: data}
}

func (v volume) path(name string) string { return filepath.Join(v.root, name) }

// lock excludes the pod's other commands. It waits until ctx is done.
func (v volume) lock(ctx context.Context) (*durable.Lock, error) {
	for {
		lock, err := durable.LockDir(v.root)
		if !errors.Is(err, durable.ErrLocked) || !sleep.For(ctx, lockPollInterval) {
			return lock, err
		}
	}
}

// has reports whether a file may exist in the data directory. An I/O error counts as yes, so that
// a failing disk is never taken for an empty one.
func (v volume) has(name string) bool {
	_, err := os.Lstat(filepath.Join(v.data, name))
	return !errors.Is(err, fs.ErrNotExist)
}

// hasNode reports whether the data directory holds a node, even a damaged one. An interrupted join
// does not count.
func (v volume) hasNode() bool {
	return v.has("node.json") || v.has("raft/raft.db") || v.has("recovery") || v.has("REMOVED")
}

func (v volume) generation() (string, error) {
	text, err := bounded.ReadFile(v.path(fileGeneration), bounded.DefaultLimit)
	return strings.TrimSpace(string(text)), err
}

func (v volume) setGeneration(generation string) error {
	return durable.WriteFile(v.path(fileGeneration), []byte(generation+"\n"))
}

// tidy clears what a crash, a removal or a new mount has left. The caller must hold the lock.
func (v volume) tidy() error {
	return errors.Join(os.RemoveAll(v.path(dirNew)), v.retireRemoved(time.Now()), makePrivate(v.data))
}

// dropTemporaryStates deletes the copies that a killed comparison or restore has left in TMPDIR, which
// the chart sets to the volume. They would retain destroyed keys.
func (v volume) dropTemporaryStates() error {
	dirs, err := filepath.Glob(v.path("kmsd-state-*"))
	for _, dir := range dirs {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// makePrivate removes the group permissions that Kubernetes adds when it mounts a volume for an
// fsGroup. The node refuses files that have them.
func makePrivate(dir string) error {
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() && !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err != nil || info.Mode().Perm()&0o077 == 0 {
			return err
		}
		err = os.Chmod(path, info.Mode().Perm()&0o700)
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); err != nil && owner != os.Geteuid() {
			return fmt.Errorf("%w: it belongs to user %d, but the pod runs as user %d: set the pod's runAsUser to %[2]d, or run chown -R %[3]d on the volume", err, owner, os.Geteuid())
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// retireRemoved moves a node that was removed from its cluster aside, so that the pod can join
// again. Its state stays until the new node is known to contain it (dropContained).
func (v volume) retireRemoved(now time.Time) error {
	if _, err := os.Lstat(filepath.Join(v.data, "REMOVED")); err == nil {
		if err := durable.Rename(v.data, v.path(prefixRemoved+now.UTC().Format("20060102T150405Z"))); err != nil {
			return err
		}
	}
	dirs, err := filepath.Glob(v.removedDirs())
	for _, dir := range dirs {
		entries, readErr := os.ReadDir(dir)
		if readErr == nil && !slices.ContainsFunc(entries, holdsState) {
			err = errors.Join(err, keepOnlyAudit(dir))
		} else {
			err = errors.Join(err, makePrivate(dir))
		}
	}
	return err
}

// removedDirs returns a pattern for the directories of removed nodes.
func (v volume) removedDirs() string { return v.path(prefixRemoved + "*") }

// holdsState reports whether an entry of a data directory is a copy of the state.
func holdsState(e fs.DirEntry) bool {
	return e.IsDir() && (strings.HasPrefix(e.Name(), "raft") || e.Name() == "before-recovery")
}

// keepOnlyAudit deletes a removed node. Its copies of the state go first, because the other files show
// whether they may.
func keepOnlyAudit(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if err == nil && holdsState(e) {
			err = os.RemoveAll(filepath.Join(dir, e.Name()))
		}
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() != "audit" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// build has create fill a directory, which then becomes the data directory in one step. The caller
// has checked that there is no node.
func (v volume) build(create func(dir string) error) error {
	dir := v.path(dirNew)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := create(dir); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	if err := os.RemoveAll(v.data); err != nil { // at most an interrupted join
		return err
	}
	return durable.Rename(dir, v.data)
}
