package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/volume"
)

// measureEvery is how often the free space of the data directory is measured.
const measureEvery = time.Second

var errDisk = errors.New("less than 5 % of the disk is free")

// disk returns the latest measurement of disk space.
func (n *Node) disk() volume.Room { return *n.diskSpace.Load() }

// isDiskFull reports whether this node refuses writes when it leads.
func (n *Node) isDiskFull() bool { return n.disk().Under(volume.Critical) }

func (n *Node) measureDisk() {
	d := n.cfg.Host.diskSpace(n.cfg.DataDir)
	n.diskSpace.Store(&d)
}

// watchDisk measures the disk until the node stops, and logs when a limit is crossed.
func (n *Node) watchDisk() {
	var logged uint64 // the threshold that was logged
	for sleep.For(n.ctx, measureEvery) {
		n.measureDisk()
		if gone, err := n.isLogRemoved(); gone {
			n.fatal.fail(ExitRestart, err)
		}
		if err := n.store.BackgroundError(); err != nil {
			n.storeFailed(fmt.Errorf("writing the digest of the Raft log: %w", err))
		}
		var crossed uint64
		switch d := n.disk(); {
		case d.Under(volume.Critical):
			crossed = volume.Critical.Percent
		case d.Under(volume.Low):
			crossed = volume.Low.Percent
		}
		if crossed != logged && crossed > 0 {
			n.log.Error("the disk of the data directory is nearly full", "free_bytes", n.disk().Free, "below_percent", crossed)
		}
		logged = crossed
		n.updateRelief()
	}
}

// updateRelief finds out whether a healthy member can take the requests of this node while it is low
// on disk space. Equal disks fill together, and a load balancer must not lose all nodes while they work.
func (n *Node) updateRelief() {
	if !n.disk().Under(volume.Low) {
		n.relieved.Store(false)
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, measureEvery)
	defer cancel()
	if members, err := n.Members(ctx); err == nil {
		n.relieved.Store(slices.ContainsFunc(members, func(m MemberStatus) bool { return m.Healthy && m.ID != n.id }))
	}
}

// servesDespite reports whether this node stays ready with the given health problem.
func (n *Node) servesDespite(problem error) bool {
	return errors.Is(problem, errDisk) && !n.relieved.Load() && n.disk().Free > 0
}

// isLogRemoved reports whether the Raft log was deleted, or its volume unmounted, while in use.
// Writes still succeed in that case, but their data is lost.
func (n *Node) isLogRemoved() (bool, error) {
	err := n.store.CheckFiles()
	return errors.Is(err, fs.ErrNotExist), fmt.Errorf("the Raft log was removed while it was in use: %w", err)
}
