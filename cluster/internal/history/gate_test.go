package history

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

// A leader asks only once in each term, so a member that forgot the question would never get a lease.
func TestLateQuestionFromEarlierTerm(t *testing.T) {
	zero := func() uint64 { return 0 }
	c := &Copy{State: fsm.New().Snapshot, Log: raft.NewInmemStore(), Term: zero, LastIndex: zero}
	c.Resume(Point{Position: fsm.Position{Mark: 7, Index: 3}})
	g := NewGate(Config{Copy: c, Process: 1})
	g.Answer("leader", Question{Process: 2, Leads: 5})
	g.Answer("leader", Question{Process: 2, Leads: 4})
	if !g.Trusts("leader", 5) {
		t.Error("the leader is not trusted in the term in which it has asked")
	}
	if g.Trusts("leader", 6) {
		t.Error("the leader is trusted in a term in which it has not asked")
	}
}
