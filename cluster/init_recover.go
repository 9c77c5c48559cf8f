package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// RecoverConfig configures Recover. All fields except Announce, Host and the options are required.
type RecoverConfig struct {
	// Node is the surviving member. Its DataDir contains the node, which must not be running.
	Node   InitNode
	Logger *slog.Logger
	// Agree is called for confirmation before anything changes. An error aborts Recover.
	Agree func(*Survivor) error
	// Announce is called with the new node's directory, before the new node replaces the
	// old one.
	Announce func(dir string, f *InitResult, state *fsm.Snapshot) error
	// Host replaces the network in tests and simulators.
	Host Host
	// HoldVersion and KeepAPICA are as in RestoredConfig.
	HoldVersion, KeepAPICA bool
	// TakeOver keeps the API CA and the sessions, and fences the old members when they are in contact again.
	// Members may be reachable, unless they have or can elect a leader, or have a later log.
	TakeOver bool
	// IgnoreUnverified disregards nodes at the members' addresses that claim the cluster's ID, but that
	// this node cannot authenticate. It does not apply to a take-over.
	IgnoreUnverified bool
	// StopBefore is the index of a log entry that cannot be applied, or 0. That entry and all later
	// ones are left out.
	StopBefore uint64
}

// A Survivor describes the cluster state on a surviving member's disk.
type Survivor struct {
	ClusterID, NodeID string
	// Term and Index identify the member's last Raft entry. If there are several survivors, recover
	// from the one with the highest term and then the highest index, because its log is the most up
	// to date.
	Term, Index uint64
	// LastWrite is the timestamp of the last command. Later writes that other members acknowledged
	// are lost.
	LastWrite time.Time
	// StateTime is the state's time. It is far before LastWrite if the clocks had jumped ahead.
	StateTime time.Time
	// LastCurrent is a time before which the member has every acknowledged write, or zero if it is unknown.
	LastCurrent    time.Time
	Accounts, Keys int
	// Others are the members, by ID, that must never run again with their current data directories.
	Others map[string]string // the last known address of each
	// Dropped describes the entries that StopBefore leaves out, or is nil.
	Dropped *DroppedEntries
	// Diverged is set if the state has differed from a majority's, and has not agreed since.
	Diverged bool
	// Ahead are the IDs of the members that had writes which this node lacks, as far as its files show.
	Ahead []string
	// State is what the new cluster will have.
	State *fsm.Snapshot
}

const (
	dirRecovering     = "recovery.tmp" // the new node while it is being created
	dirRecovery       = "recovery"     // the complete new node, before it replaces the old one
	dirBeforeRecovery = "before-recovery"
)

// Recover creates a new cluster from one member's disk after the old cluster has permanently lost
// its quorum. It applies all entries in the member's log, including uncommitted ones, so the result
// contains every acknowledged write that this node had received. The old node's files are kept in
// before-recovery.
//
// It returns ErrMemberReachable, ErrTakeOver, ErrStopBefore, an error from Agree, or one of Open's errors
// for a directory that contains no node or cannot be read.
func Recover(ctx context.Context, cfg RecoverConfig) (*InitResult, error) {
	dir := dataDir(cfg.Node.DataDir)
	if err := dir.requireMember(); err != nil {
		return nil, err
	}
	if archived, err := dir.has(dirBeforeRecovery); err != nil || archived {
		return nil, errors.Join(err, fmt.Errorf("%s is left over from an earlier recovery: move it elsewhere first", dir.path(dirBeforeRecovery)))
	}
	lock, err := durable.LockDir(string(dir))
	if err != nil {
		return nil, err
	}
	defer lock.Release() //nolint:errcheck // the process exits soon
	n, s, err := openOffline(ctx, &cfg)
	if err != nil {
		return nil, fmt.Errorf("reading this node's Raft state: %w", err)
	}
	former := newSuccession(n, cfg.TakeOver)
	err = n.confirmRecovery(ctx, &cfg, s)
	if err == nil {
		err = os.RemoveAll(dir.path(dirRecovering))
	}
	if roots := n.roots.keys(); err == nil && len(roots.older) > 0 { // the new node gets only the key in use
		err = dir.keepRoots(&rootKeys{current: n.keyring.Root(), older: roots.all()})
	}
	if err := errors.Join(err, n.store.Close()); err != nil {
		return nil, err
	}
	if cfg.HoldVersion && n.clusterVersion() < fsm.FloorVersion {
		n.log.Warn(HoldFloorNotice)
	}
	node, recovered := cfg.Node, n.machine.Snapshot().Position()
	node.DataDir = dir.path(dirRecovering)
	out, err := InitRestored(ctx, RestoredConfig{
		Node: node, State: n.machine, Keyring: n.keyring, Now: n.clock.Wall(), HoldVersion: cfg.HoldVersion, KeepAPICA: cfg.KeepAPICA,
		inPlace: true, takeOver: cfg.TakeOver, site: n.site(), takeOvers: former.takeOvers, Rehearsal: n.machine.View().Rehearsal(),
		Announce: func(f *InitResult) error {
			if s.Dropped == nil { // otherwise the old files have more than the new node
				if err := dataDir(node.DataDir).writeChecked(fileRecovered, recovered); err != nil {
					return err
				}
			}
			if err := dataDir(node.DataDir).inheritSeal(dir); err != nil {
				return err
			}
			if err := former.write(dataDir(node.DataDir)); err != nil || cfg.Announce == nil {
				return err
			}
			return cfg.Announce(node.DataDir, f, n.machine.Snapshot())
		},
	})
	if err == nil {
		err = durable.Rename(node.DataDir, dir.path(dirRecovery))
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(node.DataDir))
	}
	return out, dir.finishRecovery(func(string) error { return nil })
}

// openOffline loads the directory's content into the state machine without starting Raft. It also
// describes the result.
func openOffline(ctx context.Context, cfg *RecoverConfig) (n *Node, s *Survivor, err error) {
	n = &Node{
		raftDir: dirRaft,
		cfg:     Config{DataDir: cfg.Node.DataDir, Seal: cfg.Node.Seal, Logger: cfg.Logger, Host: cfg.Host}, log: cfg.Logger,
		clock: systemClock{}, dir: dataDir(cfg.Node.DataDir), machine: fsm.New(), erasures: make(chan struct{}, 1), handlersSet: make(chan struct{}),
	}
	n.cfg.hooks.setDefaults()
	n.ctx, n.cancel = context.WithCancel(ctx)
	n.fatal = newFatalState(n.log, n.cancel)
	if err := n.openIdentity(ctx); err != nil {
		return nil, nil, err
	}
	lostState, err := n.dir.has(dirLostRaft)
	if err != nil {
		return nil, nil, err
	}
	if lostState { // the files from before the state loss are all that is left
		n.raftDir = dirLostRaft
	}
	if err := n.openStores(n.raftConfig(nil)); err != nil {
		return nil, nil, err
	}
	term, dropped, err := replayBefore(n, cfg.StopBefore)
	if err != nil {
		return nil, nil, errors.Join(err, n.store.Close())
	}
	s = n.survivor(term)
	s.Dropped = dropped
	return n, s, nil
}

func (n *Node) survivor(term uint64) *Survivor {
	state := n.machine.Snapshot()
	s := &Survivor{
		ClusterID: n.clusterID, NodeID: n.id, Term: term, Index: state.Index(), LastWrite: n.lastWrite(state, term),
		Accounts: state.Accounts(), Keys: state.Keys(), Others: map[string]string{},
		StateTime: time.UnixMilli(state.Time()).UTC(), Diverged: n.dir.hasDiverged(),
	}
	proof := readProof(n.dir, n.reading, n.log)
	if proof.Exists() && proof.Committed <= s.Index {
		s.LastCurrent = proof.LastCurrent()
	}
	for id, p := range n.peers.onDisk() {
		s.Others[id] = p.address
	}
	for _, rec := range state.View().Nodes() {
		s.Others[rec.ID] = rec.Address
	}
	delete(s.Others, n.id)
	s.State = state
	s.Ahead = membersAhead(n, s)
	return s
}

// lastWrite returns the time of the last log entry. The state's time alone can be too late: it never
// decreases, so one command from a leader whose clock was ahead leaves it in the future. It can also be
// too early, because it does not follow a jump of the clocks.
func (n *Node) lastWrite(state *fsm.Snapshot, term uint64) time.Time {
	millis := state.Time()
	if meta := state.View().Meta(); meta != nil {
		millis = max(millis, meta.DatedAhead)
	}
	var entry raft.Log
	last, err := n.logs.LastIndex()
	if err == nil && last >= state.Index() && n.logs.GetLog(last, &entry) == nil && entry.Term == term && !entry.AppendedAt.IsZero() {
		millis = min(millis, entry.AppendedAt.UnixMilli())
	}
	return time.UnixMilli(millis).UTC()
}

// replacedFiles are the old node's files that a recovery moves aside.
var replacedFiles = []string{
	fileNode, filePeers, fileGenesis, dirTLS, dirSeal, dirRaft, fileJoined, filePending, fileGossip, fileErased, fileProgress, fileStateLoss, dirLostRaft,
	fileReceipts, fileOutdated, fileFormer, fileProof, fileFence, filePosition, fileRecovered, fileRehearsal,
}

// finishRecovery replaces the old node with the new one, resuming where an earlier attempt stopped.
// at runs before each step.
func (d dataDir) finishRecovery(at func(step string) error) error {
	if ready, err := d.has(dirRecovery); err != nil || !ready {
		return err
	}
	archived, err := d.has(dirBeforeRecovery)
	if err != nil {
		return err
	}
	if !archived {
		if err := d.removeSuccessors(); err != nil {
			return err
		}
		if err := durable.MkdirAll(d.path(dirBeforeRecovery + ".tmp")); err != nil {
			return err
		}
		if err := d.move("", dirBeforeRecovery+".tmp", replacedFiles, at); err != nil {
			return err
		}
		if err := errors.Join(at(dirBeforeRecovery), durable.Rename(d.path(dirBeforeRecovery+".tmp"), d.path(dirBeforeRecovery))); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(d.path(dirRecovery))
	if err != nil {
		return err
	}
	names := map[string]bool{}
	for _, e := range entries {
		names[e.Name()] = true
	}
	delete(names, fileNode) // moved last, because the node can start once it is there
	if err := d.move(dirRecovery, "", append(slices.Sorted(maps.Keys(names)), fileNode), at); err != nil {
		return err
	}
	return errors.Join(at(dirRecovery), os.RemoveAll(d.path(dirRecovery)), durable.SyncDir(string(d)))
}

// move moves the named files, if they exist, from one subdirectory of d to another.
func (d dataDir) move(from, to string, names []string, at func(string) error) error {
	for _, name := range names {
		source := dataDir(d.path(from)).path(name)
		if _, err := os.Lstat(source); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := errors.Join(at(name), durable.Rename(source, dataDir(d.path(to)).path(name))); err != nil {
			return err
		}
	}
	return nil
}
