package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/internal/history"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// This file connects package history to a node: its Raft, its connections and its directory.

const (
	// filePosition holds the point that the node has reached. It is outside Raft's directory, so it
	// survives the loss of that, and a resync.
	filePosition = "position.json"
	// historyInterval is how often a node stores its position, and reviews its forks and kept copies.
	historyInterval = time.Second
)

// errIsolated is the reason why a node does not serve after a fork.
var errIsolated = errors.New("this node's history has forked from the leader's, so it keeps its data and serves no clients")

// A positionFile is the content of position.json.
type positionFile struct {
	// NodeID is there because stored data may have the file of the node from which this one was recovered.
	NodeID string `json:"nodeId"`
	history.Point
}

// readPosition returns the zero point if the node has stored none.
func (d dataDir) readPosition(nodeID string) (history.Point, error) {
	var f positionFile
	err := d.readJSON(filePosition, &f)
	if errors.Is(err, fs.ErrNotExist) {
		return history.Point{}, nil
	}
	if err != nil || f.NodeID != nodeID {
		return history.Point{}, err
	}
	return f.Point, nil
}

// limitPosition sets the stored position back to the end of a log that has lost committed entries.
func (d dataDir) limitPosition(nodeID string, end fsm.Position) error {
	stored, err := d.readPosition(nodeID)
	if err != nil || stored.Index <= end.Index {
		return nil // the next start reports a file that it cannot read
	}
	return d.writeChecked(filePosition, positionFile{nodeID, history.Point{Position: end, Term: stored.Term}})
}

// A nodeHistory is a node's copy of the history, with the gate that protects it.
type nodeHistory struct {
	*history.Gate
	copy *history.Copy
	// started is closed when Raft can be used. Raft calls the gate before that.
	started chan struct{}

	dir    dataDir
	nodeID string
	stored history.Point // the content of position.json; one goroutine at a time uses it
	kept   keptCopies
}

// loadHistory reads the node's position. It is called before Raft's files are opened.
func loadHistory(n *Node) (*nodeHistory, error) {
	h := &nodeHistory{dir: n.dir, nodeID: n.id, started: make(chan struct{})}
	var err error
	h.stored, err = n.dir.readPosition(n.id)
	if errors.Is(err, errMalformed) {
		n.log.Warn("the record of this node's position is damaged and was reset: check the disk", "err", err)
		err = nil
	}
	return h, err
}

// checkLog returns ErrStateLost if Raft's files end before the stored position. A node without other
// members has nowhere to get the entries from, so it reports the loss and continues.
func (h *nodeHistory) checkLog(n *Node) error {
	end, err := n.logEnd()
	if err != nil {
		return err
	}
	snapshots, err := n.snapshots.List()
	if len(snapshots) > 0 {
		end.Index = max(end.Index, snapshots[0].Index)
	}
	if err != nil || end.Index >= h.stored.Index || n.stateLoss.Load() != nil || consensus.IsResyncing(n.store, end.Index) {
		return err
	}
	why := fmt.Sprintf("the Raft log ends at entry %d, but this node has applied entry %d", end.Index, h.stored.Index)
	if len(n.peers.otherIDs()) > 0 {
		return n.stateLost(why)
	}
	n.log.Error("this node has lost writes, and has no other member to get them from: compare it with a backup", "why", why)
	return h.reset()
}

// reset forgets the stored position, before the gate is opened.
func (h *nodeHistory) reset() error {
	h.stored = history.Point{}
	return h.dir.writeChecked(filePosition, positionFile{NodeID: h.nodeID})
}

// openGate creates the gate, after Raft's files are open.
func (h *nodeHistory) openGate(n *Node) {
	h.copy = &history.Copy{
		State: n.machine.Snapshot, Log: n.logs,
		Term:      func() uint64 { return n.raft.CurrentTerm() },
		LastIndex: func() uint64 { return n.raft.LastIndex() },
		Replay: func() (*fsm.Snapshot, error) {
			if l := n.lead.Load(); l != nil && l.isOpen() {
				return nil, errors.New("the entry is not applied yet") // it soon is, and the member is asked again
			}
			state, _, err := n.replayCopy()
			return state, err
		},
	}
	h.copy.Resume(h.stored)
	h.Gate = history.NewGate(history.Config{
		Copy: h.copy, Process: n.processID, Logger: n.log,
		Leads:     func(term uint64) bool { return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term },
		EnterTerm: func(term uint64) { n.raft.EnterTerm(term) },
		Ask: func(ctx context.Context, member string, q history.Question) (*history.Claim, error) {
			select {
			case <-h.started:
				return askHistory(ctx, n.heartbeatPool.Call, member, q)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		},
	})
}

// callMember is the type of peernet.Pool.Call.
type callMember func(ctx context.Context, member string, kind peernet.Kind, body []byte, fresh bool) (peernet.Status, []byte, bool, error)

// askHistory uses the connection for lease heartbeats, which a new leader needs next anyway.
func askHistory(ctx context.Context, send callMember, member string, q history.Question) (*history.Claim, error) {
	call := func(timeout time.Duration, fresh bool) (peernet.Status, []byte, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		status, body, _, err := send(ctx, member, kindHistory, encodeCBOR(q), fresh)
		return status, body, err
	}
	status, body, err := call(heartbeatTimeout, false)
	if err != nil {
		status, body, err = call(connectTimeout+heartbeatTimeout, true)
	}
	if err != nil || status != statusOK { // the member has refused the question
		return nil, err
	}
	claim := new(history.Claim)
	return claim, decodeCBOR(body, claim)
}

func (h *nodeHistory) answer(from string, body []byte) (peernet.Status, []byte) {
	var q history.Question
	if err := decodeCBOR(body, &q); err != nil {
		return statusOK, nil // the sender must not take this for a refusal
	}
	return statusOK, encodeCBOR(h.Answer(from, q))
}

// isForeign reports whether a member's history has forked from this node's. Its record of this node's
// progress is then from the other history, and proves no state loss.
func (h *nodeHistory) isForeign(ctx context.Context, member string) bool {
	return errors.Is(h.Compare(ctx, member), history.ErrForked)
}

// storePosition writes the node's position if it has advanced.
func (h *nodeHistory) storePosition() error {
	p := h.copy.Reached()
	if p.Index <= h.stored.Index {
		return nil
	}
	if err := h.dir.writeChecked(filePosition, positionFile{h.nodeID, p}); err != nil {
		return err
	}
	h.stored = p
	return nil
}

// start runs the background work until the node stops. Each part has its own goroutine, because a
// disk or a member can hang.
func (h *nodeHistory) start(n *Node) {
	close(h.started)
	n.work.Go(func() {
		for failing := false; sleep.For(n.ctx, historyInterval); {
			err := h.storePosition()
			if err != nil && !failing {
				n.log.Warn("cannot store this node's position", "err", err)
			}
			failing = err != nil
		}
	})
	n.work.Go(func() {
		for sleep.For(n.ctx, historyInterval) {
			if len(h.Forked()) > 0 {
				h.Review(n.ctx, n.peers.otherIDs())
			}
		}
	})
	h.kept.start(n)
}

// needsGate reports whether a member acts on the reply to a request as if the leader had its history.
func needsGate(kind peernet.Kind) bool { return kind == kindReadIndex || kind == kindStateLoss }

// admitRequest returns an error unless the leader of term may answer a member's request.
func (h *nodeHistory) admitRequest(ctx context.Context, from string, term uint64, kind peernet.Kind) error {
	switch kind {
	case kindMembers, kindRemove, kindGoodbye: // handleRemove checks a member that leaves
		return nil
	case kindStateLoss:
		return h.recheck(ctx, from, term)
	case kindReadIndex:
		if _, err := h.Admit(ctx, from, term); err != nil {
			return fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
		}
	}
	if h.IsForked(from) {
		return errForkedRequest
	}
	return nil
}

// recheck is for a member that is about to delete its files.
func (h *nodeHistory) recheck(ctx context.Context, member string, term uint64) error {
	h.Revoke(member)
	_, err := h.Admit(ctx, member, term)
	if errors.Is(err, history.ErrForked) {
		return errForkedRequest
	}
	if err != nil {
		return fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
	}
	return nil
}

var errForkedRequest = &awstypes.Error{
	Code: awstypes.CodeConflict,
	Message: "This node's history has forked from the cluster's, so its disk may have the only copy of some keys. " +
		"Stop it, and run kmsd backup compare with its data directory. Nothing was changed.",
}

// Mark returns the position under which to store a copy of an applied state: that of a new mark or, if
// none can be committed, the state's own. Only a history that has reached this moment contains the new
// mark, whereas a leader that resumes from a snapshot of its memory continues under its old one.
func (n *Node) Mark(ctx context.Context, state *fsm.Snapshot) fsm.Position {
	l, err := n.leading(ctx)
	if err != nil {
		return state.Position()
	}
	open := l.marking()
	if open.Mark == 0 {
		return state.Position()
	}
	if _, err := n.proposeInternal(ctx, open, nil); err != nil {
		return state.Position()
	}
	return fsm.Position{Mark: open.Mark, Index: state.Index()}
}
