package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/snapstore"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/volume"
)

// openSnapshots opens Raft's snapshot store.
func (n *Node) openSnapshots(config *raft.Config) (*snapstore.Store, error) {
	return snapstore.Open(snapstore.Config{
		Dir: n.dir.path(n.raftDir), RaftLog: config.Logger, Logger: n.log, Wall: n.clock.Wall,
		Room: n.checkSnapshotSpace, File: n.cfg.hooks.snapshot, Check: n.readSnapshot,
		Leads: func() bool { return n.lead.Load() != nil }, Failure: &n.snapshotTrouble,
	})
}

// Snapshot writes a snapshot of the applied state immediately, instead of when Raft decides to. It
// does nothing if no entry was applied since the newest snapshot was loaded.
func (n *Node) Snapshot(ctx context.Context) error {
	if err := n.takeSnapshot(ctx); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

func (n *Node) takeSnapshot(ctx context.Context) error {
	done, ok := n.futures.enter()
	if !ok {
		return errDropped
	}
	return wait(ctx, deferred(func() error { return n.raft.Snapshot().Error() }), done)
}

// deferred wraps a blocking call as a raft.Future. Raft takes one snapshot at a time, and
// requesting another blocks until the previous one is done.
type deferred func() error

func (f deferred) Error() error { return f() }

// State returns the applied state, for status and tests. It may be behind that of the
// cluster.
func (n *Node) State() *fsm.Snapshot { return n.machine.Snapshot() }

// Digest returns the digest of the state that this node has published, and the log
// index of that state. Nodes at the same index have the same digest.
func (n *Node) Digest() (index uint64, digest [32]byte) {
	s := n.machine.Snapshot()
	return s.Index(), s.Digest()
}

// intact returns the fully readable snapshots at index or later, at most as many as Raft retains.
func (n *Node) intact(index uint64) ([]*raft.SnapshotMeta, error) {
	list, err := n.snaps.List()
	if err != nil {
		return nil, fmt.Errorf("listing snapshots: %w", err)
	}
	var out []*raft.SnapshotMeta
	for _, meta := range list {
		if meta.Index < index {
			continue
		}
		if err := n.verify(meta.ID); err == nil {
			out = append(out, meta)
		} else if !snapstore.IsDamage(err) {
			return nil, err
		}
	}
	return out, nil
}

// verify reads a snapshot to its end. A damaged one is no longer listed afterwards.
func (n *Node) verify(id string) error {
	_, sealed, err := n.snapshots.OpenLocal(id) // compares the checksum
	if err != nil {
		return fmt.Errorf("reading snapshot %s: %w", id, err)
	}
	defer sealed.Close()
	if err := n.readSnapshot(sealed); err != nil {
		if snapstore.IsDamage(err) {
			n.snapshots.MarkDamaged(id, err)
		}
		return fmt.Errorf("reading snapshot %s: %w", id, err)
	}
	return nil
}

// readSnapshot reads a sealed snapshot to its end.
func (n *Node) readSnapshot(sealed io.Reader) error {
	plain, err := n.keyring.OpenStream(sealed)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, plain)
	return err
}

// ErrNoSpace is returned for a snapshot that does not fit on the disk.
var ErrNoSpace = errors.New("not enough disk space for a snapshot")

// fits reports whether there is enough disk space for another member's snapshot. It requires 25%
// more than the snapshot's size, because other data is written meanwhile.
func fits(size int64, free uint64) bool { return free/5*4 >= uint64(max(0, size)) }

// checkSnapshotSpace returns an error if a snapshot does not fit on the disk. The node's own
// snapshots must also leave enough space for writes, because the node can do without a new one for
// a while. A snapshot from the leader may fill the disk, because the node cannot work at all
// without it.
func (n *Node) checkSnapshotSpace(size int64, received bool) error {
	d := n.cfg.Host.diskSpace(n.cfg.DataDir)
	switch {
	case d.Size == 0: // not known
		return nil
	case received && fits(size, d.Free):
		return nil
	case !received && d.Free >= uint64(size) && !(volume.Room{Free: d.Free - uint64(size), Size: d.Size}).Under(volume.Critical):
		return nil
	}
	return fmt.Errorf("%w: %d bytes are needed, and %d are free", ErrNoSpace, size, d.Free)
}

// snapshotSeconds returns how long snapshots have been failing.
func (n *Node) snapshotSeconds() float64 {
	t := n.snapshotTrouble.Load()
	if t == nil {
		return 0
	}
	return max(0, n.clock.Wall().Sub(t.Since).Seconds())
}

// clearRaft removes temporary files of a crashed process from Raft's directory. It is
// called before Raft starts.
func (d dataDir) clearRaft() error {
	err := durable.RemoveTemporary(d.path(dirRaft))
	if errors.Is(err, fs.ErrNotExist) { // before the first start, or after the log was lost
		return nil
	}
	return errors.Join(err, snapstore.Clear(d.path(dirRaft)))
}
