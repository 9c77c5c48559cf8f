package history

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

var errDisk = errors.New("the disk has failed")

// write returns a command. It makes a mark if its data is a number.
func write(term uint64, data string) raft.Log {
	return raft.Log{Type: raft.LogCommand, Term: term, Data: []byte(data)}
}

func mark(term uint64, id int) raft.Log { return write(term, strconv.Itoa(id)) }

func noops(term uint64, n int) []raft.Log {
	return slices.Repeat([]raft.Log{{Type: raft.LogNoop, Term: term}}, n)
}

// These logs continue image. Those other than intact are from disks that were restored to it.
var (
	image     = []raft.Log{mark(1, 1), write(1, "a")}
	intact    = slices.Concat(image, []raft.Log{mark(2, 2), write(2, "b")})
	sameTerm  = slices.Concat(image, []raft.Log{mark(2, 3), write(2, "c")})
	laterTerm = slices.Concat(image, []raft.Log{mark(3, 4), write(3, "d")})
	// sameMark is from a leader that was resumed from a snapshot of its memory.
	sameMark = slices.Concat(image, []raft.Log{mark(2, 2), write(2, "e")})
)

// unmarked is a log from before cluster version fsm.VersionHistory.
var unmarked = []raft.Log{write(1, "a"), write(1, "b")}

func stateOf(t *testing.T, log []raft.Log) *fsm.Snapshot {
	t.Helper()
	m := fsm.New()
	for i, e := range log {
		id, _ := strconv.ParseUint(string(e.Data), 10, 64) // 0 makes no mark
		cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, fsm.LeaderOpen{Term: e.Term, NodeID: "node", Mark: id})
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Apply(uint64(i+1), cmd).Fatal; err != nil {
			t.Fatal(err)
		}
	}
	return m.Snapshot()
}

// newCopy returns a copy that has applied some of its log, and is in the term of the last entry.
func newCopy(t *testing.T, log []raft.Log, applied int) *Copy {
	t.Helper()
	store := raft.NewInmemStore()
	var last raft.Log
	for i, e := range log {
		e.Index = uint64(i + 1)
		if err := store.StoreLog(&e); err != nil {
			t.Fatal(err)
		}
		last = e
	}
	state := stateOf(t, log[:applied])
	return &Copy{
		State:     func() *fsm.Snapshot { return state },
		Replay:    func() (*fsm.Snapshot, error) { return stateOf(t, log), nil },
		Log:       store,
		Term:      func() uint64 { return last.Term },
		LastIndex: func() uint64 { return last.Index },
	}
}

// faultyLog returns an error for one entry.
type faultyLog struct {
	raft.LogStore
	index uint64
	err   error
}

func (l faultyLog) GetLog(index uint64, e *raft.Log) error {
	if index == l.index {
		return l.err
	}
	return l.LogStore.GetLog(index, e)
}

// without makes a copy's log lack an entry, as after a compaction.
func (c *Copy) without(index uint64) *Copy {
	c.Log = faultyLog{c.Log, index, raft.ErrLogNotFound}
	return c
}

// damagedAt makes an entry unreadable, so that the log cannot be replayed either.
func (c *Copy) damagedAt(index uint64) *Copy {
	c.Log = faultyLog{c.Log, index, errDisk}
	c.Replay = func() (*fsm.Snapshot, error) { return nil, errDisk }
	return c
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got the error %v, want %v", what, got, want)
	}
}
