package snapstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// indexOf parses a snapshot's log index from the name of its directory.
func indexOf(name string) (index uint64, ok bool) {
	parts := strings.Split(strings.TrimSuffix(name, unfinished), "-")
	if len(parts) != 3 {
		return 0, false
	}
	index, err := strconv.ParseUint(parts[1], 10, 64)
	return index, err == nil
}

// Largest returns the size of the largest snapshot on disk.
func (s *Store) Largest() (uint64, error) {
	states, err := filepath.Glob(filepath.Join(s.dir, "*", stateName))
	if err != nil {
		return 0, err
	}
	var largest uint64
	for _, path := range states {
		if info, err := os.Stat(path); err == nil { // Raft removes old ones
			largest = max(largest, uint64(info.Size()))
		}
	}
	return largest, nil
}

// Before lists the snapshots older than index. It includes those that Raft does not list because
// they are damaged or incomplete.
func (s *Store) Before(index uint64) (names []string, err error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if i, ok := indexOf(e.Name()); ok && i < index {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// DropBefore removes what Before lists. Raft removes old snapshots itself, but not those
// that it cannot read.
func (s *Store) DropBefore(index uint64) error {
	names, err := s.Before(index)
	if err != nil {
		return err
	}
	return drop(s.dir, names)
}

func drop(dir string, names []string) error {
	for _, name := range names {
		if err := remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return durable.SyncDir(dir)
}

// Clear removes the snapshots under Raft's directory dir that a crashed process left partly written
// or partly removed. Call it before Open.
func Clear(dir string) error {
	dir = filepath.Join(dir, dirName)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) { // before the first start, or after the log was lost
		return nil
	}
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), unfinished) {
			names = append(names, e.Name())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return drop(dir, names)
}
