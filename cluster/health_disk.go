package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/kmsd/kmsd/internal/volume"
)

const (
	// measureEvery is how often the free space of the data directory is measured.
	measureEvery = time.Second
	// unreadyBelow and refuseWrites are thresholds for free disk space, in percent. Below the
	// first, the node is not ready. Below the second, a leader rejects proposals.
	unreadyBelow = 5
	refuseWrites = 2
)

var errDisk = errors.New("less than 5 % of the disk is free")

// disk returns the latest measurement of disk space.
func (n *Node) disk() volume.Room { return *n.diskSpace.Load() }

func (n *Node) measureDisk() {
	d := n.cfg.Host.diskSpace(n.cfg.DataDir)
	n.diskSpace.Store(&d)
}

// watchDisk measures the disk until the node stops, and logs when a limit is crossed.
func (n *Node) watchDisk() {
	var logged uint64 // the threshold that was logged
	for sleep(n.ctx, measureEvery) {
		n.measureDisk()
		if gone, err := n.isLogRemoved(); gone {
			n.fatal.fail(ExitRestart, err)
		}
		var crossed uint64
		switch d := n.disk(); {
		case d.Below(refuseWrites):
			crossed = refuseWrites
		case d.Below(unreadyBelow):
			crossed = unreadyBelow
		}
		if crossed != logged && crossed > 0 {
			n.log.Error("the disk of the data directory is nearly full", "free_bytes", n.disk().Free, "below_percent", crossed)
		}
		logged = crossed
	}
}

// isLogRemoved reports whether the Raft log was deleted, or its volume unmounted, while in use.
// Writes still succeed in that case, but their data is lost.
func (n *Node) isLogRemoved() (bool, error) {
	err := n.store.CheckFiles()
	return errors.Is(err, fs.ErrNotExist), fmt.Errorf("the Raft log was removed while it was in use: %w", err)
}
