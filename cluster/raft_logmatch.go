package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

// This file corrects how a follower's Raft matches its log with the leader's around a snapshot. The
// library installs every snapshot, even one that is older than the log, and then rejects the entries
// that follow it (hashicorp/raft#697). The rules here are those of figures 2 and 13 of the Raft paper.

// matchEntries rewrites an AppendEntries request before Raft gets it.
//
// Raft looks for the previous entry only in the log, and rejects the request if a snapshot has
// replaced that entry. Applied entries are committed, so every leader has the same ones. They are
// therefore removed from such a request, and index 0 tells Raft that no previous entry is required.
//
// Raft also commits up to the end of its own log, although only the part that ends with the request
// is known to match the leader's.
func (n *Node) matchEntries(r *raft.AppendEntriesRequest) {
	r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
	applied := n.raft.AppliedIndex()
	if r.PrevLogEntry > applied || r.PrevLogEntry == 0 && len(r.Entries) == 0 {
		return
	}
	if errors.Is(n.logs.GetLog(r.PrevLogEntry, new(raft.Log)), raft.ErrLogNotFound) {
		r.PrevLogEntry, r.PrevLogTerm = 0, 0
		r.Entries = slices.DeleteFunc(r.Entries, func(e *raft.Log) bool { return e.Index <= applied })
	}
}

// skipSnapshot accepts a snapshot without installing it if this node already has its last entry, and
// reports whether it did. Installing it would delete the later entries, which the node may have
// acknowledged. Raft itself compares the entry, after it has finished all earlier requests.
func (n *Node) skipSnapshot(to chan<- raft.RPC, m raft.RPC, r *raft.InstallSnapshotRequest) bool {
	probe := &raft.AppendEntriesRequest{RPCHeader: r.RPCHeader, Term: r.Term, PrevLogEntry: r.LastLogIndex, PrevLogTerm: r.LastLogTerm}
	n.matchEntries(probe)
	responses := make(chan raft.RPCResponse, 1)
	n.deliver(to, raft.RPC{Command: probe, RespChan: responses})
	select {
	case response := <-responses:
		matched, ok := response.Response.(*raft.AppendEntriesResponse)
		if !ok || !matched.Success {
			return false
		}
		n.raftWork.Go(func() {
			_, err := io.Copy(io.Discard, m.Reader) // the leader sends all of it before it reads the response
			m.Respond(&raft.InstallSnapshotResponse{RPCHeader: matched.RPCHeader, Term: matched.Term, Success: true}, err)
		})
		return true
	case <-n.raftStopped:
		return false
	}
}

// An emptiedLog lets Raft append to a log that a snapshot has emptied. Raft remembers the old log's
// last index. If that is beyond the snapshot, Raft compares the leader's next entry with a stored one
// that no longer exists, and rejects the request. An emptiedLog returns an entry of term 0 instead,
// which Raft treats as a conflict and replaces.
//
// That entry is never applied or sent. The old log lacked a committed entry, so its last entry matches
// no later leader's, and wins no election.
type emptiedLog struct {
	raft.LogStore
	n *Node
}

// GetLog implements raft.LogStore.
func (l emptiedLog) GetLog(index uint64, log *raft.Log) error {
	err := l.LogStore.GetLog(index, log)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 || index != l.n.raft.AppliedIndex()+1 {
		return raft.ErrLogNotFound
	}
	*log = raft.Log{Index: index}
	return nil
}

// dropSupersededLog empties the log if it ends before the newest snapshot or conflicts with it. That
// is the case after a crash between storing the leader's snapshot and emptying the log. Raft would keep
// the entries, and could later send uncommitted ones as a leader. It is called before Raft starts.
func (n *Node) dropSupersededLog() error {
	first, last, err := raftstore.Bounds(n.logs)
	if err != nil || last == 0 {
		return err
	}
	list, err := n.snapshots.List()
	if err != nil || len(list) == 0 {
		return err
	}
	var entry raft.Log
	switch err := n.logs.GetLog(list[0].Index, &entry); {
	case err == nil && entry.Term == list[0].Term:
		return nil
	case errors.Is(err, raft.ErrLogNotFound) && last > list[0].Index:
		return nil
	case err != nil && !errors.Is(err, raft.ErrLogNotFound):
		return err
	}
	if err := n.logs.DeleteRange(first, last); err != nil {
		return fmt.Errorf("deleting the log that a snapshot has replaced: %w", err)
	}
	return nil
}
