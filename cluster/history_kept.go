package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// fileRecovered holds the position of the state in before-recovery, if the recovery took all of it.
const fileRecovered = "before-recovery.json"

// A KeptCopy is a directory with an earlier copy of the state. It retains destroyed secrets until it
// is deleted.
type KeptCopy struct {
	Path string
	// Contained is set if the node's history is known to contain the copy, so that deleting it loses no key.
	Contained bool
}

// Dropped reports whether the copy is the state before a recovery that may have left out log entries on purpose.
func (k KeptCopy) Dropped() bool { return !k.Contained && filepath.Base(k.Path) == dirBeforeRecovery }

// A keptDir is a kept copy as the disk describes it.
type keptDir struct {
	path string
	// positions must all be contained, unless one is unknown. A removed node has its own kept copies.
	positions []fsm.Position
	unknown   bool
}

func (k keptDir) containedIn(state *fsm.Snapshot) bool {
	lacksOne := slices.ContainsFunc(k.positions, func(p fsm.Position) bool { return !state.Contains(p) })
	return !k.unknown && !lacksOne && state.Index() > 0
}

// keptDirs lists the kept copies in a data directory. The files of a running resync are not among them.
func (d dataDir) keptDirs() ([]keptDir, error) {
	entries, err := os.ReadDir(string(d))
	var kept []keptDir
	for _, e := range entries {
		k := keptDir{path: d.path(e.Name()), unknown: true}
		switch {
		case !e.IsDir():
		case e.Name() == dirBeforeRecovery:
			var p fsm.Position
			k.unknown = d.readJSON(fileRecovered, &p) != nil
			k.positions = []fsm.Position{p}
			kept = append(kept, k)
		case strings.HasPrefix(e.Name(), dirLostRaft+"."):
			kept = append(kept, k)
		}
	}
	return kept, err
}

// keep renames a directory with Raft's files so that no start and no resync deletes it.
func (d dataDir) keep(name string) error {
	for i := 1; ; i++ {
		kept := fmt.Sprintf("%s.%d", dirLostRaft, i)
		taken, err := d.has(kept)
		if err != nil {
			return err
		}
		if !taken {
			return durable.Rename(d.path(name), d.path(kept))
		}
	}
}

// eraseKept deletes all kept copies in a data directory.
func (d dataDir) eraseKept() error {
	kept, err := d.keptDirs()
	for _, k := range kept {
		err = errors.Join(err, os.RemoveAll(k.path))
	}
	return errors.Join(err, os.RemoveAll(d.path(dirLostRaft)))
}

// keptCopies caches a node's kept copies, so that Status never waits for the disk.
type keptCopies struct {
	dirs atomic.Pointer[[]keptDir]
}

// start lists the copies until none is left. New ones appear only before Raft starts, or when a
// resync does.
func (c *keptCopies) start(n *Node) {
	refresh := func() bool {
		awaitsResync := n.stateLoss.Load() != nil
		return c.refresh(n.dir, n.cfg.RemovedDirs) || awaitsResync
	}
	left := refresh()
	n.work.Go(func() {
		for left && sleep.For(n.ctx, historyInterval) {
			left = refresh()
		}
	})
}

// refresh reports whether there may be a copy.
func (c *keptCopies) refresh(dir dataDir, removedDirs string) bool {
	kept, err := dir.keptDirs()
	if err != nil {
		return true
	}
	removed, _ := filepath.Glob(removedDirs) // the pattern is the program's
	for _, path := range removed {
		if k, ok := dataDir(path).removedDir(); ok {
			kept = append(kept, k)
		}
	}
	c.dirs.Store(&kept)
	return len(kept) > 0
}

func (c *keptCopies) list(state *fsm.Snapshot) []KeptCopy {
	dirs := c.dirs.Load()
	if dirs == nil {
		return nil
	}
	var out []KeptCopy
	for _, k := range *dirs {
		out = append(out, KeptCopy{Path: k.path, Contained: k.containedIn(state)})
	}
	return out
}

// checkErasable returns an error if erasing a data directory could destroy the only copy of a key.
func (d dataDir) checkErasable(state *fsm.Snapshot) error {
	if d.hasDiverged() {
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "This node's state has differed from the majority's, so it may have keys " +
			"that the cluster lacks. Wait until it has rebuilt its state, or erase it with --force. Nothing was changed."}
	}
	kept, err := d.keptDirs()
	if err != nil {
		return err
	}
	for _, k := range kept {
		if !k.containedIn(state) {
			return &awstypes.Error{Code: awstypes.CodeConflict, Message: fmt.Sprintf(
				"Leaving would erase %s, which may have keys that the cluster lacks. Run kmsd backup compare %[1]s and delete it, "+
					"or erase it with --force. Nothing was changed.", k.path)}
		}
	}
	return nil
}
