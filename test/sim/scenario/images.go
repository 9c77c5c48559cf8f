package main

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup"
)

// An image is a copy of a directory at one moment, like the snapshot of a virtual disk. It maps relative paths to the
// contents of files, and to nil for directories.
type image map[string][]byte

func takeImage(dir string) image {
	im := image{}
	check(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(path)
		}
		im[must(filepath.Rel(dir, path))] = data
		return err
	}))
	return im
}

// replace replaces a directory with the image.
func (im image) replace(dir string) {
	check(os.RemoveAll(dir))
	for _, name := range slices.Sorted(maps.Keys(im)) {
		if path := filepath.Join(dir, name); im[name] == nil {
			check(os.MkdirAll(path, 0o700))
		} else {
			check(os.WriteFile(path, im[name], 0o600))
		}
	}
}

func (im image) equals(other image) bool { return maps.EqualFunc(im, other, bytes.Equal) }

// clone returns a new machine with the seal of m, and an image of its data directory. It is no member.
func (m *machine) clone(data image) *machine {
	c := m.world.newMachine()
	c.seal, c.retired, c.mayBeOutdated = m.seal, true, true
	data.replace(c.dataDir())
	c.mountDisk()
	return c
}

// readState returns the state in one of the machine's directories, as "kmsd backup compare" reads it.
func (m *machine) readState(dir string) (openedBackup, error) {
	s, err := cluster.ReadState(background, dir, nil, func() (seal.Sealer, error) { return m.seal, nil })
	if err != nil {
		return openedBackup{}, err
	}
	return openedBackup{state: s.Machine, keyring: s.Keyring}, nil
}

func (m *machine) readDisk() (state openedBackup, ok bool) {
	state, err := m.readState(m.dataDir())
	if err != nil {
		// The run's directory has a random name, which must not reach the timeline.
		m.world.event("the disk of %v has no state: %s", m, strings.ReplaceAll(err.Error(), must(os.Getwd()), "."))
	}
	return state, err == nil
}

// statesOnDisk returns the states in the machines' data directories, by name.
func statesOnDisk(machines []*machine) map[string]*fsm.Snapshot {
	states := map[string]*fsm.Snapshot{}
	for _, m := range machines {
		if s, ok := m.readDisk(); ok {
			states["the disk of "+m.String()] = s.state.Snapshot()
		}
	}
	return states
}

// A backupCache has the states in the backup files that were read, by path. A damaged file has nil.
type backupCache map[string]*fsm.Snapshot

// backupsOnDisk returns the states in the automatic backups that exist now, by path.
func (w *world) backupsOnDisk() map[string]*fsm.Snapshot {
	states := map[string]*fsm.Snapshot{}
	for _, path := range backupFiles() {
		if _, known := w.backups[path]; !known {
			w.backups[path] = w.readBackup(path)
		}
		if state := w.backups[path]; state != nil {
			states[path] = state
		}
	}
	return states
}

func (w *world) readBackup(path string) *fsm.Snapshot {
	data := must(os.ReadFile(path))
	if _, err := backup.Read(bytes.NewReader(data)); err != nil {
		return nil
	}
	return w.operator.open(data).state.Snapshot()
}

func (w *world) openFile(path string) openedBackup { return w.operator.open(must(os.ReadFile(path))) }
