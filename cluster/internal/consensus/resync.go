package consensus

import (
	"cmp"
	"encoding/binary"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// A member that resyncs receives the cluster's history from its beginning, or from an old snapshot. Until
// it reaches its demotion, its log lacks entries that it once acknowledged, and may list it as a voter, even
// as the only one. It therefore votes as if its log already ended with an entry after that demotion.

const (
	// varResyncEntry is the Raft variable with the resync entry, which the leader names after the demotion:
	// its term and index, 8 big-endian bytes each.
	varResyncEntry = "ResyncEntry"
	// resyncTimeout replaces Raft's timeouts while the incomplete log lists this node as the only voter.
	resyncTimeout = 365 * 24 * time.Hour
)

var errBeforeResync = errors.New("the candidate lacks entries that were committed before this node's resync")

// ResyncEntry encodes the position of an entry for SetResyncEntry.
func ResyncEntry(term, index uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, term), index)
}

// SetResyncEntry makes this node vote only for candidates that have an entry, also after a restart.
func (n *Raft) SetResyncEntry(entry []byte) error {
	return n.cfg.Vars.Set([]byte(varResyncEntry), entry)
}

// StoreResyncEntry is SetResyncEntry for the variables of a node that is not running.
func StoreResyncEntry(vars raft.StableStore, term, index uint64) error {
	return vars.Set([]byte(varResyncEntry), ResyncEntry(term, index))
}

// HasResynced reports whether this node has a resync entry.
func (n *Raft) HasResynced() bool {
	_, index := resyncEntry(n.cfg.Vars)
	return index > 0
}

// resyncEntry returns zeros if this node has never resynced, or if its stored data lacks the entry.
func resyncEntry(vars raft.StableStore) (term, index uint64) {
	value, _ := vars.Get([]byte(varResyncEntry)) // if the store is broken, Raft cannot vote either
	if len(value) != 16 {
		return 0, 0
	}
	return binary.BigEndian.Uint64(value), binary.BigEndian.Uint64(value[8:])
}

// isBeforeResync reports whether a vote or pre-vote request comes from a candidate without the resync entry.
func (n *Raft) isBeforeResync(request any) bool {
	var lastTerm, lastIndex uint64
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest:
		lastTerm, lastIndex = r.LastLogTerm, r.LastLogIndex
	case *raft.RequestVoteRequest:
		lastTerm, lastIndex = r.LastLogTerm, r.LastLogIndex
	default:
		return false
	}
	term, index := resyncEntry(n.cfg.Vars)
	return cmp.Or(cmp.Compare(lastTerm, term), cmp.Compare(lastIndex, index)) < 0
}

// isResyncing reports whether this node does not have the resync entry yet.
func (n *Raft) isResyncing() bool {
	term, index := resyncEntry(n.cfg.Vars)
	last, _ := n.cfg.Log.LastIndex()
	var entry raft.Log
	if index > 0 && last >= index && n.cfg.Applied() < index && n.cfg.Log.GetLog(last, &entry) == nil {
		return entry.Term < term // a trusted disk can have a longer log from an earlier term
	}
	return max(last, n.cfg.Applied()) < index
}

// IsResyncing reports whether a node whose files end at an index does not have its resync entry yet.
func IsResyncing(vars raft.StableStore, last uint64) bool {
	_, index := resyncEntry(vars)
	return last < index
}

// resyncVars refuses this node's vote for itself while it resyncs. A sole voter sends no request, so this is
// the only place to stop its election. Raft logs the error and remains a candidate. Each attempt still raises
// the term, which would later depose the leader, so such a node also gets resyncTimeout.
type resyncVars struct {
	raft.StableStore
	n *Raft
}

// Set implements raft.StableStore.
func (s resyncVars) Set(name, value []byte) error {
	if string(name) == VarVoteCandidate && string(value) == s.n.id && s.n.isResyncing() {
		return errBeforeResync
	}
	return s.StableStore.Set(name, value)
}
