package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
)

// openRaft starts Raft with the files in the directory.
func (n *Node) openRaft() error {
	notify := make(chan bool)
	config := n.raftConfig(notify)
	if err := n.openRaftState(config); err != nil {
		return err
	}
	if l := n.stateLoss.Load(); l != nil {
		l.end = n.dir.lostLogEnd()
	}
	if err := n.stale.load(n.dir, n.reading, n.log, n.stateLoss.Load() != nil); err != nil {
		return err
	}
	n.history.openGate(n)
	n.damage = newDamageWatch(n)
	vars, transport := n.variables(), n.transport(config)
	founding, err := n.bootstrap(config, n.logs, vars, n.snaps, transport)
	if err != nil {
		return errors.Join(err, transport.Close())
	}
	n.raftWork.Go(func() { n.drainNotices(notify, n.raftStopped) })
	n.raft, err = consensus.Start(n.ctx, consensus.Config{
		Raft: config, FSM: n.cfg.hooks.fsm(n.applier()), Log: n.logs, Vars: vars, Snapshots: n.snaps, Transport: transport, Logger: n.log,
		Founding: founding && len(n.peers.onDisk()) != 1, Verified: n.stateVerified,
		OthersApplied: n.stall.anyAnnounced.Load, StallTimeout: n.cfg.hooks.raftStall,
		Boot: n.clock.Boot, Applied: n.applied.Load, HasJournal: n.store.HasJournal, DeleteEntries: n.store.DeleteRange,
		Gate: n.history, CheckInstall: n.damage.checkInstall,
		CheckSend: func(member string, size int64) error {
			return errors.Join(n.damage.checkSend(), n.checkSpaceOf(member, size))
		},
		Receiving: func(r *raft.InstallSnapshotRequest) {
			n.history.copy.Receiving(r.LastLogIndex)
			n.snapshots.Expect(r)
		},
		Unresponsive: func(d time.Duration) { n.raftUnresponsive.Store(int64(d)) },
		Fail:         func(err error) { n.fatal.fail(ExitRestart, err) },
		Failed:       n.stopsHeartbeats,
	})
	if err != nil {
		return errors.Join(err, transport.Close())
	}
	n.raft.RegisterObserver(raft.NewObserver(nil, false, n.leaderWatch.observe))
	return nil
}

// openStores opens the log and the snapshots.
func (n *Node) openStores(config *raft.Config) (err error) {
	n.store, err = raftstore.Open(n.dir.path(n.raftDir))
	if errors.Is(err, raftstore.ErrDamaged) {
		return n.stateLost("the Raft log cannot be read", err)
	}
	if err != nil {
		return err
	}
	if index := n.store.DroppedEntry(); index != 0 {
		n.log.Warn("the last append to the Raft log is unreadable and was dropped: either a crash interrupted it, or the disk has "+
			"damaged an acknowledged write", "index", index)
	}
	var base raft.LogStore = n.store
	if n.cfg.Host.WrapLogStore != nil {
		base = n.cfg.Host.WrapLogStore(base)
	}
	if failpoint.On {
		base = failpointLog{base}
	}
	// On a disk that is known to be slow, a long write is no sign of a hang. Such a leader is left to watchProgress.
	// Nobody could replace a sole voter.
	shouldGiveWay := func() bool { return n.lead.Load() != nil && !n.raft.HasSlowDisk() && len(n.raft.Voters()) > 1 }
	watched := &raftstore.WatchedLog{
		LogStore: base, Leads: shouldGiveWay, Fail: n.storeFailed,
		Limit: raftstore.WriteLimit, Configured: n.configured,
	}
	if n.logs, err = raft.NewLogCache(raftCache, retainingLog{watched, n}); err != nil {
		return err
	}
	if n.snapshots, err = n.openSnapshots(config); err != nil {
		return err
	}
	n.snaps = n.snapshots
	if failpoint.On {
		n.snaps = failpointSnapshots{n.snaps}
	}
	return n.checkLog()
}

// variables returns the store of Raft's term and vote.
func (n *Node) variables() raft.StableStore {
	var base raft.StableStore = n.store
	if n.cfg.Host.WrapStableStore != nil {
		base = n.cfg.Host.WrapStableStore(base)
	}
	if failpoint.On {
		base = failpointVars{base}
	}
	return &raftstore.WatchedVars{StableStore: base, Fail: n.storeFailed}
}

func (n *Node) transport(config *raft.Config) peernet.RaftTransport {
	if n.cfg.Host.RaftTransport != nil {
		return peernet.Serial(n.cfg.Host.RaftTransport(n.id))
	}
	return peernet.NewRaftTransport(n.port, config.Logger)
}

// stopsHeartbeats reports whether this node has failed. After an entry that cannot be applied, the
// followers must still learn that it is committed, so that each reports the cause.
func (n *Node) stopsHeartbeats() bool {
	code, _ := n.FatalError()
	return code != 0 && code != ExitUndecodable
}

// checkSpaceOf returns an error if a snapshot exceeds the disk space that a member has reported in this term.
func (n *Node) checkSpaceOf(member string, size int64) error {
	l := n.lead.Load()
	if l == nil {
		return nil
	}
	for _, m := range l.memberStates() {
		if free := m.Last.DiskFree; m.ID == member && free > 0 && !fits(size, free) {
			return fmt.Errorf("%w on the member: %d bytes are needed, and %d are free", ErrNoSpace, size, free)
		}
	}
	return nil
}
