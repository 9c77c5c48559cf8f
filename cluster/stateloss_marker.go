package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/cluster/snapstore"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A member has lost state if its disk may lack something that it has promised to other members: log
// entries that it acknowledged, or a vote. There are three causes.
//
//   - An fsync of the log failed. The kernel marks the pages as clean anyway and keeps serving them
//     from the page cache until they are evicted or the machine loses power. The next process would
//     build on them. Copying the file proves nothing, because the copy is read from the same cache.
//   - The disk was rolled back to an older image. The other members detect this, because they track
//     each member's start count, term and log index (stateloss_progress.go).
//   - Files are missing or damaged, so that the state cannot be read completely (ErrStateLost).
//
// Raft is safe only if no member loses state. Such a member therefore counts toward no quorum until
// a leader has resent the whole state into new files (stateloss_resync.go).
const (
	// fileStateLoss marks the directory of a node that has lost state.
	fileStateLoss = "forgotten.json"
	// dirLostRaft holds the node's old Raft files until they are no longer needed.
	dirLostRaft = "raft.forgotten"
	// markerWriteTimeout is how long a node retries writing the marker to a failing disk.
	markerWriteTimeout = 5 * time.Second
)

// errStateLoss is the reason why a node with state loss does not serve.
var errStateLoss = errors.New("this node may have lost Raft state (log entries or votes that it acknowledged)")

// A stateLoss is the content of the marker file forgotten.json.
type stateLoss struct {
	Why   string `json:"why"`
	Since int64  `json:"since"` // milliseconds since 1970
	// Term and Index are Raft's term and last log index in the old files, or 0 if the files cannot
	// be read.
	Term  uint64 `json:"term,omitempty"`
	Index uint64 `json:"index,omitempty"`
	// end is the last entry in the old files. It is not stored.
	end logEnd
}

func (l *stateLoss) Error() string {
	return fmt.Sprintf("%v since %s (%s)", errStateLoss, time.UnixMilli(l.Since).UTC().Format(time.RFC3339), l.Why)
}

func (l *stateLoss) Unwrap() error { return errStateLoss }

// whyRollback is part of Why if another member has noticed the loss. It is stored, so it must not change.
const whyRollback = "has seen newer state of this node than its disk holds"

func (l *stateLoss) isRollback() bool { return strings.Contains(l.Why, whyRollback) }

// readStateLoss reads the marker. It returns nil if the node has not lost state.
func (d dataDir) readStateLoss() (*stateLoss, error) {
	l := new(stateLoss)
	err := d.readJSON(fileStateLoss, l)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return l, err
}

// markStateLoss writes the marker before the process exits. It retries for a while, because the
// disk may just have failed.
func (n *Node) markStateLoss(why string) {
	l := stateLoss{Why: why, Since: n.clock.Wall().UnixMilli()}
	began := n.clock.Boot()
	for {
		err := n.dir.writeJSON(fileStateLoss, &l)
		if err == nil {
			return
		}
		sleep.For(context.Background(), forwardRetryDelay)
		if n.clock.Boot()-began > markerWriteTimeout {
			n.log.Error("this node may have lost Raft state and cannot record that on disk: "+
				"keep its data directory, repair its storage, and run kmsd doctor",
				"why", why, "err", err)
			return
		}
	}
}

// storeFailed stops the node after an error from raft.db or its journal.
func (n *Node) storeFailed(err error) {
	if raftstore.IsFailedSync(err) && !n.fatal.failed.Load() {
		n.fatal.refuse()
		n.markStateLoss(err.Error())
	}
	n.fatal.fail(ExitRestart, err)
}

// openRaftState opens Raft's files. If they are incomplete, a node with other members is marked as
// having lost state, and a node without other members fails to open.
func (n *Node) openRaftState(config *raft.Config) error {
	if err := errors.Join(durable.MkdirAll(n.dir.path(dirRaft)), n.prepareResync()); err != nil {
		return err
	}
	if err := n.dir.copyDivergedFiles(); err != nil {
		return err
	}
	err := n.openStores(config)
	if err == nil {
		err = n.checkRaftState()
	}
	if err == nil {
		err = n.history.checkLog(n)
	}
	if !errors.Is(err, ErrStateLost) || len(n.peers.otherIDs()) == 0 || n.stateLoss.Load() != nil {
		return err
	}
	n.markStateLoss(err.Error())
	if n.store != nil { // nil if it cannot be read at all
		if err := n.store.Close(); err != nil {
			return err
		}
	}
	if err := n.prepareResync(); err != nil {
		return err
	}
	return n.openStores(config)
}

// checkRaftState returns an error if there are no Raft files, unless the node was just created.
func (n *Node) checkRaftState() error {
	has, err := raft.HasExistingState(n.logs, n.store, n.snaps)
	for _, name := range []string{fileGenesis, fileJoined} {
		made, other := n.dir.has(name)
		has = has || made
		err = errors.Join(err, other)
	}
	if err == nil && !has {
		return n.stateLost("the Raft log is missing")
	}
	return err
}

// prepareResync prepares the directory of a node that has lost state, before Raft opens it. It
// moves the old files aside so that Raft starts empty.
//
// The sole voter of a cluster cannot resync and does not need to, because everything that it
// acknowledged was synced before the failure. It copies its log to a new file, provided that the
// old one has no gap. That does not apply after a rollback, when the files may list the node as the
// sole voter only because they are old.
func (n *Node) prepareResync() error {
	l, err := n.dir.readStateLoss()
	if errors.Is(err, errMalformed) { // assume the worst reason
		l, err = &stateLoss{Why: fileStateLoss + " is damaged", Since: n.clock.Wall().UnixMilli()}, nil
		if len(n.peers.otherIDs()) > 0 {
			l.Why += ", and perhaps a member " + whyRollback
		}
	}
	if err == nil && l == nil {
		l, err = n.dir.findUnmarkedLoss(n.clock.Wall())
	}
	if err != nil || l == nil {
		return err
	}
	if moved, err := n.dir.has(dirLostRaft); err != nil || moved {
		n.stateLoss.Store(l)
		if err == nil { // the new files hold nothing that was acknowledged, and may be damaged too
			err = os.RemoveAll(n.dir.path(dirRaft))
		}
		return errors.Join(err, durable.MkdirAll(n.dir.path(dirRaft)))
	}
	old, err := n.dir.readRaftState(dirRaft)
	switch {
	case err != nil && len(n.peers.otherIDs()) == 0:
		return fmt.Errorf("%w, and its files cannot be read: %w", l, err)
	case err != nil:
		n.log.Error("cannot read the files from before this node lost Raft state", "err", err)
	case old.voters == 1 && old.isVoter(n.id) && !l.isRollback():
		return n.continueAsSoleVoter(l)
	}
	l.Term, l.Index = old.term, old.index
	err = errors.Join(n.dir.writeJSON(fileStateLoss, l), n.dir.write(fileJoined, nil))
	if err == nil {
		err = durable.Rename(n.dir.path(dirRaft), n.dir.path(dirLostRaft))
	}
	if err == nil {
		err = durable.MkdirAll(n.dir.path(dirRaft))
	}
	n.stateLoss.Store(l)
	return err
}

// findUnmarkedLoss handles old Raft files whose marker was removed by hand. If the new files are still
// empty, the node has lost state as before. Otherwise the old files become a kept copy.
func (d dataDir) findUnmarkedLoss(now time.Time) (*stateLoss, error) {
	if moved, err := d.has(dirLostRaft); err != nil || !moved {
		return nil, err
	}
	if current, err := d.readRaftState(dirRaft); err != nil || current.index > 0 {
		return nil, d.keep(dirLostRaft)
	}
	l := &stateLoss{Why: fileStateLoss + " was removed, but the Raft log is empty", Since: now.UnixMilli()}
	return l, d.writeJSON(fileStateLoss, l)
}

// A raftState summarizes the content of Raft's files.
type raftState struct {
	term, index uint64
	lastTerm    uint64 // of the entry at index
	config      raft.Configuration
	voters      int
}

func (p *raftState) isVoter(id string) bool {
	for _, s := range p.config.Servers {
		if string(s.ID) == id {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}

// readRaftState reads Raft's files, which must not be in use. It fails if a log entry is missing.
func (d dataDir) readRaftState(name string) (raftState, error) {
	var p raftState
	snaps, err := raft.NewFileSnapshotStore(d.path(name), snapstore.Kept, nil)
	if err != nil {
		return p, err
	}
	if err := p.readSnapshot(snaps); err != nil {
		return p, err
	}
	db, err := raftstore.Open(d.path(name))
	if err != nil {
		return p, err
	}
	err = p.readLog(db)
	return p, errors.Join(err, db.Close())
}

func (p *raftState) readSnapshot(snaps raft.SnapshotStore) error {
	list, err := snaps.List()
	if len(list) > 0 {
		p.index, p.lastTerm, p.config = list[0].Index, list[0].Term, list[0].Configuration
	}
	return err
}

func (p *raftState) readLog(db *raftstore.DB) (err error) {
	if p.term, err = db.GetUint64([]byte(consensus.VarTerm)); err != nil {
		return err
	}
	first, last, err := raftstore.Bounds(db)
	if err != nil {
		return err
	}
	var entry raft.Log
	for i := first; i <= last; i++ {
		if err := db.GetLog(i, &entry); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if entry.Type == raft.LogConfiguration {
			p.config = raft.DecodeConfiguration(entry.Data)
		}
	}
	if last > p.index {
		p.index, p.lastTerm = last, entry.Term
	}
	for _, s := range p.config.Servers {
		if s.Suffrage == raft.Voter {
			p.voters++
		}
	}
	return nil
}

// continueAsSoleVoter rewrites the log into a new file and removes the marker.
func (n *Node) continueAsSoleVoter(l *stateLoss) error {
	db, err := raftstore.Open(n.dir.path(dirRaft))
	if err != nil {
		return err
	}
	_, err = db.Rewrite(n.ctx, func(string) error { return nil })
	if err = errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("%w, and its log cannot be copied: %w", l, err)
	}
	n.log.Warn("syncing the Raft log failed in the previous run; this node is the only voter and continues with a copy of the log", "why", l.Why)
	return errors.Join(n.history.reset(), durable.Remove(n.dir.path(fileStateLoss)))
}
