package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// This file corrects how a follower's Raft matches its log with the leader's around a snapshot. The
// library installs every snapshot, even one that is older than the log, and then rejects the entries
// that follow it (hashicorp/raft#697). The rules here are those of figures 2 and 13 of the Raft paper.

// matchEntries returns the AppendEntries request that Raft should get instead of r.
//
// Raft looks for the previous entry only in the log, and rejects the request if a snapshot has
// replaced that entry. Applied entries are committed, so every leader has the same ones. They are
// therefore removed from such a request, and index 0 tells Raft that no previous entry is required.
//
// Raft also commits up to the end of its own log, although only the entries up to the request's last
// one are known to match the leader's.
func (n *Raft) matchEntries(r raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
	applied := n.AppliedIndex()
	if r.PrevLogEntry > applied || r.PrevLogEntry == 0 && len(r.Entries) == 0 {
		return &r
	}
	if errors.Is(n.cfg.Log.GetLog(r.PrevLogEntry, new(raft.Log)), raft.ErrLogNotFound) {
		r.Entries = r.Entries[min(applied-r.PrevLogEntry, uint64(len(r.Entries))):]
		r.PrevLogEntry, r.PrevLogTerm = 0, 0
	}
	return &r
}

// relaySnapshot passes a snapshot to Raft and waits for the result, so that the next request is matched
// with the new log. If this node already has the snapshot's last entry, it accepts the snapshot without
// installing it. An installation would delete the later entries, which the node may have acknowledged.
func (n *Raft) relaySnapshot(m raft.RPC, r *raft.InstallSnapshotRequest) {
	// Raft answers the probe after all earlier requests. If they have applied the entry, it may be compacted.
	probe := &raft.AppendEntriesRequest{RPCHeader: r.RPCHeader, Term: r.Term, PrevLogEntry: r.LastLogIndex, PrevLogTerm: r.LastLogTerm}
	matched, _ := n.call(raft.RPC{Command: probe}).Response.(*raft.AppendEntriesResponse)
	raftRejects := matched == nil || matched.Term != r.Term
	installs := !raftRejects && !matched.Success && r.LastLogIndex > n.AppliedIndex()
	if installs {
		if err := n.cfg.CheckInstall(); err != nil {
			n.refuse(m, err)
			return
		}
	}
	if raftRejects || installs {
		n.cfg.Receiving(r)
		result := n.call(m)
		m.Respond(result.Response, result.Error)
		return
	}
	n.cfg.Logger.Info("skipping a snapshot, because this node already has its entries", "leader", string(r.ID), "index", r.LastLogIndex, "bytes", r.Size)
	n.work.Go(func() {
		_, err := io.Copy(io.Discard, m.Reader) // the leader sends all of it before it reads the response
		m.Respond(&raft.InstallSnapshotResponse{RPCHeader: matched.RPCHeader, Term: matched.Term, Success: true}, err)
	})
}

// call passes a request to Raft and returns the response.
func (n *Raft) call(m raft.RPC) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	m.RespChan = responses
	n.deliver(m)
	select {
	case response := <-responses:
		return response
	case <-n.stopped:
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

// An emptiedLog lets Raft append to a log that a snapshot has emptied. Raft remembers the old log's
// last index. If that is beyond the snapshot, Raft compares the leader's next entry with a stored one
// that no longer exists, and rejects the request. An emptiedLog returns an entry of term 0 instead,
// which Raft treats as a conflict and replaces.
//
// That entry is never committed. The old log lacked a committed entry, so its last entry matches no
// later leader's, and wins no election.
type emptiedLog struct {
	raft.LogStore
	n *Raft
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
	if last > 0 || index != l.n.AppliedIndex()+1 {
		return raft.ErrLogNotFound
	}
	*log = raft.Log{Index: index}
	return nil
}

// dropSupersededLog deletes the entries that the newest snapshot has superseded. Raft would keep them,
// and could later send uncommitted ones as a leader. It is called before Raft starts.
func (n *Raft) dropSupersededLog() error {
	list, err := n.cfg.Snapshots.List()
	if err != nil || len(list) == 0 {
		return err
	}
	first, last, err := Superseded(n.cfg.Log, list[0])
	if err != nil || last == 0 {
		return err
	}
	n.cfg.Logger.Warn("deleting log entries that a snapshot from the leader has replaced", "first", first, "last", last, "snapshot", list[0].Index)
	if err := n.cfg.DeleteEntries(first, last); err != nil {
		return fmt.Errorf("deleting the log entries that a snapshot has replaced: %w", err)
	}
	return nil
}

// Superseded returns the range of the log that does not lead up to a snapshot, or zeros. A crash between
// storing the leader's snapshot and emptying the log leaves such entries. They are the whole log, but
// stored data may have later entries after them.
func Superseded(log raft.LogStore, snapshot *raft.SnapshotMeta) (first, last uint64, err error) {
	if first, err = log.FirstIndex(); err == nil {
		last, err = log.LastIndex()
	}
	if err != nil || last == 0 || first > snapshot.Index {
		return 0, 0, err
	}
	var entry raft.Log
	switch err := log.GetLog(snapshot.Index, &entry); {
	case errors.Is(err, raft.ErrLogNotFound):
		return first, min(last, snapshot.Index), nil
	case err != nil || entry.Term == snapshot.Term:
		return 0, 0, err
	}
	return first, last, nil
}
