package doctorcmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// strayFiles returns the entries of a data directory that has no node. It returns none if the directory may
// have part of one, whose state could be newer than any backup.
func strayFiles(dir string) []string {
	if _, err := cluster.IDOf(dir); !errors.Is(err, cluster.ErrNoNode) {
		return nil
	}
	return filesWithoutState(dir)
}

// filesWithoutState returns the entries of a data directory, or none if it may have a copy of the state.
func filesWithoutState(dir string) (paths []string) {
	if mayHaveState(dir) {
		return nil
	}
	entries, _ := os.ReadDir(dir) // the caller reports a directory without stray files
	for _, entry := range entries {
		if entry.Name() == "lost+found" {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		if entry.IsDir() && mayHaveState(path) { // as during a recovery
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}

// mayHaveState reports whether a directory has a node's log or root key, or cannot be read.
func mayHaveState(dir string) bool {
	return slices.ContainsFunc([]string{"raft", "raft.db", "raft.forgotten", "seal"}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// moveStrayFirst makes a step begin by emptying the data directory, as a new node requires. The files go
// into a new directory, so that nothing is deleted or overwritten.
func moveStrayFirst(s *situation, step *Step) *Step {
	if len(s.stray) == 0 {
		return step
	}
	var words []string
	for _, path := range s.stray {
		words = append(words, safetext.ShellWord(path))
	}
	files := strings.Join(words, " ")
	if s.self.inPod() { // the image has no mv
		step.Notes = append(step.Notes, "The data directory must be empty. First move these off the pod's volume: "+files)
		return step
	}
	aside := safetext.ShellWord(filepath.Dir(s.stray[0]) + "-set-aside.XXXXXX")
	step.Notes = append(step.Notes, "The data directory must be empty, so the first command moves its files into a new directory beside it. "+
		"If a backup or the seal's key is among them, use its new path.")
	first := &step.Actions[0]
	first.Commands = slices.Insert(first.Commands, 0, "sudo mv "+files+` "$(sudo mktemp -d `+aside+`)"`)
	return step
}
