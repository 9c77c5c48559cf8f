// Package history keeps a node from discarding or extending a copy of the state that the leader's
// history does not contain. Raft cannot see such a fork, because a restored disk reuses terms and
// log indexes. cluster/DESIGN.md describes the protocol.
//
// Messages come only from authenticated members. One that lies can cut its own links and force
// elections, which it could also do through Raft.
package history

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

const (
	// maxSearch limits how many entries are read to find a command among no-ops and configurations.
	maxSearch = 64
	// maxTail limits the terms in a claim's tail.
	maxTail = 16
)

// A Point is a committed position. It is zero for a state without marks.
type Point struct {
	fsm.Position
	// Hash covers the log entries from the last command up to Index. Commands are sealed with a random
	// nonce, so no other history has the same hash. It is empty if the node never had those entries.
	Hash []byte `cbor:"3,keyasint,omitempty" json:"hash,omitempty"`
	// Term is not below the term in which the position was committed.
	Term uint64 `cbor:"4,keyasint,omitempty" json:"term,omitempty"`
}

// An Entry identifies a command in a log, which need not be committed.
type Entry struct {
	Index uint64 `cbor:"1,keyasint"`
	Term  uint64 `cbor:"2,keyasint"`
	Hash  []byte `cbor:"3,keyasint"`
}

// A Copy is this node's copy of the history. Its methods are safe for concurrent use.
type Copy struct {
	// State returns the applied state. Replay returns the state at the end of the log, which is slow.
	State  func() *fsm.Snapshot
	Replay func() (*fsm.Snapshot, error)
	Log    raft.LogStore
	// Term and LastIndex are Raft's current term and last index.
	Term, LastIndex func() uint64

	// replaced is the index of the last snapshot from a leader. Up to it, the log may still have
	// uncommitted entries for a moment after the state has moved on.
	replaced atomic.Uint64

	mu      sync.Mutex
	reached Point // guarded by mu
}

// Resume sets the point that an earlier process has reached.
func (c *Copy) Resume(p Point) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached = p
}

// Receiving must be called before a snapshot from the leader is installed.
func (c *Copy) Receiving(index uint64) { c.replaced.Store(index) }

// Reached returns the latest point that this node has applied. It never decreases, even while the
// node replays its log or resyncs.
func (c *Copy) Reached() Point {
	applied, before := c.State().Position(), c.lastReached()
	if applied.Mark == 0 || applied.Index <= before.Index {
		return before
	}
	// The term is read after the position, so it is not below the term of the commit.
	p := Point{Position: applied, Hash: c.hashAt(applied.Index), Term: max(c.Term(), before.Term)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Index > c.reached.Index {
		c.reached = p
	}
	return c.reached
}

func (c *Copy) lastReached() Point {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached
}

// hasMark is like Reached().Mark != 0, but does not read the log.
func (c *Copy) hasMark() bool { return c.lastReached().Mark != 0 || c.State().Position().Mark != 0 }

// hashAt returns Point.Hash for a committed index, or nil if the log lacks an entry.
func (c *Copy) hashAt(index uint64) []byte {
	h := sha256.New()
	for i := index; i > c.replaced.Load() && index-i < maxSearch; i-- {
		var e raft.Log
		if c.Log.GetLog(i, &e) != nil {
			return nil
		}
		h.Write(hashOf(&e))
		if e.Type == raft.LogCommand {
			return h.Sum(nil)
		}
	}
	return nil
}

func hashOf(e *raft.Log) []byte {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64([]byte{byte(e.Type)}, e.Term))
	h.Write(e.Data)
	return h.Sum(nil)
}

// tail returns the first command of each term in the log after an index. A node may have crashed
// before it stored that they were committed. If another history has reused one of their terms, Raft
// would take that history's entries for these.
func (c *Copy) tail(after uint64) []Entry {
	first, err := c.Log.FirstIndex()
	if err != nil || first == 0 {
		return nil
	}
	var tail []Entry
	last := c.LastIndex()
	for i, skipped := max(first, after+1), 0; i <= last && len(tail) < maxTail && skipped < maxSearch; {
		var e raft.Log
		if c.Log.GetLog(i, &e) != nil {
			break
		}
		if e.Type != raft.LogCommand {
			i++
			skipped++
			continue
		}
		tail = append(tail, Entry{Index: i, Term: e.Term, Hash: hashOf(&e)})
		i = c.nextTerm(&e, last)
	}
	return tail
}

// nextTerm returns the index of the first entry whose term is later than e's, or last+1.
func (c *Copy) nextTerm(e *raft.Log, last uint64) uint64 {
	sameTerm := sort.Search(int(last-e.Index), func(offset int) bool {
		var next raft.Log
		return c.Log.GetLog(e.Index+1+uint64(offset), &next) != nil || next.Term > e.Term
	})
	return e.Index + 1 + uint64(sameTerm)
}

// contains reports whether this node's log and state contain a point. The log must be authoritative up
// to the point: the node leads in a term that is not below the point's, or has committed that far.
func (c *Copy) contains(p Point) (bool, error) {
	if p.Mark == 0 {
		return true, nil
	}
	if p.Index > c.LastIndex() {
		return false, nil
	}
	if own := c.hashAt(p.Index); own != nil && len(p.Hash) > 0 {
		return string(own) == string(p.Hash), nil
	}
	state := c.State()
	if state.Index() >= p.Index {
		return state.Contains(p.Position), nil
	}
	// A new leader may be unable to apply its log without this very member.
	state, err := c.Replay()
	if err != nil {
		return false, err
	}
	return state.Contains(p.Position), nil
}

// matches reports whether this node's log has the same entries as a tail wherever Raft assumes so.
func (c *Copy) matches(tail []Entry) (bool, error) {
	for _, theirs := range tail {
		var own raft.Log
		err := c.Log.GetLog(theirs.Index, &own)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue
		}
		if err != nil {
			return false, err
		}
		if own.Term == theirs.Term && string(hashOf(&own)) != string(theirs.Hash) {
			return false, nil
		}
	}
	return true, nil
}
