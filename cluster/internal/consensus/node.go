// Package consensus runs hashicorp/raft with kmsd's corrections. DESIGN.md lists the corrections, and
// the TestLibrary tests show each fault in the plain library, so that they fail when a new version
// makes a correction needless.
//
// Start applies most corrections. The transport and the stores apply Serial, GuardConn, ClearCandidate and
// WatchWrite themselves.
//
// The package does not hide the library: its Raft embeds *raft.Raft, and callers use it directly. Other
// packages also rely on undocumented behavior, so check these too after upgrading the library:
//
//   - cluster/raft_logger.go matches the texts of Raft's log messages.
//   - Package snapstore writes the file format of Raft's snapshot store.
//   - cluster/init_restore.go, cluster/stateloss_marker.go and package raftstore use the keys under
//     which Raft stores its term and its vote, such as VarTerm.
//
// Messages come only from authenticated members. A member that an attacker controls can make this node
// apply any entry.
package consensus

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Config configures a Raft. All fields but StallTimeout are required.
type Config struct {
	Raft      *raft.Config // LocalID must also be the node's address
	FSM       raft.BatchingFSM
	Log       raft.LogStore
	Vars      raft.StableStore
	Snapshots raft.SnapshotStore
	Transport Transport
	Logger    *slog.Logger

	// StallTimeout replaces the limits for a hung Raft, in tests.
	StallTimeout time.Duration
	// Founding is true if a new cluster's members start together, so that no leader is worth waiting for.
	Founding bool
	// Verified is closed, after Start has returned, when the node may vote and acknowledge entries.
	Verified <-chan struct{}
	// Boot reads a monotonic clock.
	Boot func() time.Duration
	// Applied returns the index of the state machine.
	Applied func() uint64
	// OthersApplied returns an index that another node is known to have applied.
	OthersApplied func() uint64
	// HasJournal reports whether an append to Log takes one sync instead of two.
	HasJournal func() bool
	// DeleteEntries deletes entries that Log may want to retain.
	DeleteEntries func(first, last uint64) error
	// CheckSend returns an error if a member must not get a snapshot, for example for lack of disk space.
	CheckSend func(member string, size int64) error
	// CheckInstall returns an error if the leader's snapshot must not replace this node's files.
	CheckInstall func() error
	// Gate decides which members may exchange entries with this node.
	Gate Gate
	// Receiving is called before a snapshot from the leader is stored.
	Receiving func(*raft.InstallSnapshotRequest)
	// Unresponsive is told every second for how long Raft has not responded.
	Unresponsive func(time.Duration)
	// Fail is called when only a restart of the process can help.
	Fail func(error)
	// Failed reports whether the node must stop sending entries and heartbeats.
	Failed func() bool
}

// A Raft is a running instance of the library. Its methods are safe for concurrent use.
type Raft struct {
	*raft.Raft
	cfg Config
	id  string

	rpcs          chan raft.RPC // the corrected requests, which Raft consumes
	laterTerms    chan uint64   // from EnterTerm
	timer         *electionTimer
	rivals        *rivals
	commits       commitRelay
	snapshotBytes atomic.Uint64 // written and read
	transferSince atomic.Int64  // boot time in ns since which a leadership transfer is pending, or 0
	resigned      atomic.Pointer[resignation]
	batches       batchLimits
	successors    successors
	deferred      []raft.RPC // arrived while Raft was busy; only relayRPCs uses it

	applies, appends callTimer
	awaited          atomic.Uint64 // the index from AwaitCommit
	replicated       atomic.Uint64 // requests that have led toward it

	ctx     context.Context
	stopped chan struct{} // closed when Raft has stopped
	work    sync.WaitGroup
}

// Start starts Raft. Its timeouts are adapted and its progress is watched until ctx is done.
func Start(ctx context.Context, cfg Config) (*Raft, error) {
	n := &Raft{
		cfg: cfg, id: string(cfg.Raft.LocalID), ctx: ctx,
		rpcs: make(chan raft.RPC), laterTerms: make(chan uint64, 1), timer: newElectionTimer(), stopped: make(chan struct{}),
	}
	n.rivals = newRivals(ctx, n.Voters, n.timer, cfg.Raft.HeartbeatTimeout)
	n.batches.links = map[raft.ServerID]linkEstimate{}
	n.successors.members = map[raft.ServerID]*successor{}
	n.commits.changed = make(chan struct{}, 1)
	if err := n.dropSupersededLog(); err != nil {
		return nil, err
	}
	first, startup := *cfg.Raft, time.Duration(startupFactor)
	if cfg.Founding {
		startup = 1
	}
	first.HeartbeatTimeout, first.ElectionTimeout = n.timer.timeouts(cfg.Raft, startup)
	if n.isResyncing() { // adaptTimeouts shortens them once it knows the configuration
		first.HeartbeatTimeout, first.ElectionTimeout = resyncTimeout, resyncTimeout
	}
	log := emptiedLog{timedLog{cfg.Log, n.timer, cfg.HasJournal, &n.appends}, n}
	err := exitOnError(log, timedVars{cfg.Vars, n.timer}, func(log raft.LogStore, vars raft.StableStore) (err error) {
		n.Raft, err = raft.NewRaft(&first, timedFSM{cfg.FSM, &n.applies}, log, resyncVars{vars, n},
			countedSnapshots{cfg.Snapshots, &n.snapshotBytes}, guardedTransport{cfg.Transport, n})
		return err
	})
	if err != nil {
		return nil, err
	}
	n.work.Go(n.relayRPCs)
	n.work.Go(n.watchRaft)
	n.work.Go(func() { n.adaptTimeouts(startup) })
	return n, nil
}

// Stop stops Raft, after the context of Start is done. Raft waits for its connections, so Stop closes the
// network meanwhile.
func (n *Raft) Stop(network io.Closer) error {
	shutdown := n.Shutdown()
	err := errors.Join(network.Close(), shutdown.Error())
	close(n.stopped)
	n.work.Wait()
	return err
}

// nudge wakes the receiver of a channel of capacity one, without blocking.
func nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
