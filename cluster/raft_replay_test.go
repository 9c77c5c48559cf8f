package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

// Replay returns the state at an index from the directory of a stopped node, and the
// number of log entries that it applied on top of a snapshot.
func Replay(ctx context.Context, cfg Config, index uint64) (state *fsm.Machine, entries int, err error) {
	if err := cfg.validate(); err != nil {
		return nil, 0, err
	}
	n := &Node{cfg: cfg, log: cfg.Logger, clock: cfg.Clock, dir: dataDir(cfg.DataDir), raftDir: dirRaft, machine: fsm.New(), handlersSet: make(chan struct{})}
	n.fatal = newFatalState(n.log, func() {})
	if err := n.openIdentity(ctx); err != nil {
		return nil, 0, err
	}
	if err := n.openStores(n.raftConfig(nil)); err != nil {
		return nil, 0, err
	}
	defer n.store.Close()
	a := n.applier()
	if err := n.restoreBefore(a, index); err != nil {
		return nil, 0, err
	}
	for i := n.machine.Index() + 1; i <= index; i++ {
		var entry raft.Log
		if err := n.logs.GetLog(i, &entry); err != nil {
			return nil, 0, fmt.Errorf("log entry %d: %w", i, err)
		}
		if out := a.Apply(&entry).(*outcome); out.fatal != nil {
			return nil, 0, out.fatal
		}
		entries++
	}
	return n.machine, entries, nil
}

// restoreBefore restores the newest snapshot that is no newer than index.
func (n *Node) restoreBefore(a *applier, index uint64) error {
	list, err := n.snaps.List()
	if err != nil {
		return err
	}
	for _, meta := range list {
		if meta.Index <= index {
			_, r, err := n.snaps.Open(meta.ID)
			if err != nil {
				return err
			}
			defer r.Close()
			return a.Restore(r)
		}
	}
	return errors.New("no snapshot is that old")
}
