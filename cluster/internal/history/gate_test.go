package history

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

const (
	leaderProcess = 10
	memberProcess = 20
)

var errUnreachable = errors.New("the member is unreachable")

// A pair is a leader's gate whose questions go to a member's gate.
type pair struct {
	t      *testing.T
	leader *Gate
	member *Gate // nil for a member that makes no claim
	err    error // the result of all questions, unless it is nil

	asked   int
	entered uint64
	log     strings.Builder // the leader's
}

func newPair(t *testing.T, leader, member *Copy) *pair {
	p := &pair{t: t}
	p.leader = NewGate(Config{
		Copy: leader, Process: leaderProcess, Ask: p.ask, Logger: slog.New(slog.NewTextHandler(&p.log, nil)),
		Leads:     func(uint64) bool { return true },
		EnterTerm: func(term uint64) { p.entered = term },
	})
	p.startMember(member, memberProcess)
	return p
}

func (p *pair) startMember(c *Copy, process uint64) {
	p.member = NewGate(Config{Copy: c, Process: process, Logger: slog.New(slog.DiscardHandler)})
}

func (p *pair) ask(_ context.Context, _ string, q Question) (*Claim, error) {
	p.asked++
	if p.err != nil || p.member == nil {
		return nil, p.err
	}
	return new(p.member.Answer("leader", q)), nil
}

func (p *pair) admit(term uint64) error {
	_, err := p.leader.Admit(p.t.Context(), "member", term)
	return err
}

func (p *pair) review() { p.leader.Review(p.t.Context(), []string{"member"}) }

// newForkedPair returns a pair in which both sides have cut the link.
func newForkedPair(t *testing.T) *pair {
	t.Helper()
	p := newPair(t, newCopy(t, sameTerm, 4), newCopy(t, intact, 4))
	wantError(t, "Admit", p.admit(2), ErrForked)
	p.review()
	return p
}

func TestLeaderAsksOncePerTermAndAfterRevoke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, newCopy(t, intact, 4), newCopy(t, intact, 4))
		admitTwice := func(term uint64, questions int) {
			t.Helper()
			wantError(t, "Admit", errors.Join(p.admit(term), p.admit(term)), nil)
			wantEqual(t, "questions", p.asked, questions)
		}
		admitTwice(2, 1)
		admitTwice(3, 2)
		p.leader.Revoke("member")
		admitTwice(3, 3)
	})
}

func TestConcurrentAdmitsShareOneQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, newCopy(t, intact, 4), newCopy(t, intact, 4))
		answer := make(chan struct{})
		p.leader.cfg.Ask = func(ctx context.Context, member string, q Question) (*Claim, error) {
			<-answer
			return p.ask(ctx, member, q)
		}
		results := make(chan error, 2)
		for range 2 {
			go func() { results <- p.admit(2) }()
		}
		synctest.Wait()
		wantEqual(t, "results before the answer", len(results), 0)
		close(answer)
		wantError(t, "Admit", errors.Join(<-results, <-results), nil)
		wantEqual(t, "questions", p.asked, 1)
	})
}

func TestOnlyAMemberWithoutMarksFollowsUnchecked(t *testing.T) {
	resyncing := newCopy(t, nil, 0)
	resyncing.Resume(newCopy(t, intact, 4).Reached())
	for name, tt := range map[string]struct {
		copy    *Copy
		follows bool
	}{
		"no marks":               {newCopy(t, unmarked, 2), true},
		"a mark in the state":    {newCopy(t, intact, 4), false},
		"a mark in the position": {resyncing, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newPair(t, nil, tt.copy).member
			wantError(t, "entries for this process", g.Accept(memberProcess), nil)
			wantError(t, "entries for another process", g.Accept(memberProcess+1), ErrUnchecked)
			wantEqual(t, "entries for no process", g.Accept(ungated) == nil, tt.follows)
			wantEqual(t, "a leader that has not asked", g.Trusts("leader", 2), tt.follows)
			g.Answer("leader", Question{Process: leaderProcess})
			wantEqual(t, "a member that has only compared", g.Trusts("leader", 0), tt.follows)
			wantEqual(t, "a leader without a gate", g.AcceptUngated("leader") == nil, tt.follows)
			wantEqual(t, "the link is cut", g.IsForked("leader"), !tt.follows)
		})
	}
}

func TestForkLastsUntilTheMemberRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newForkedPair(t)
		wantError(t, "in the next term", p.admit(3), ErrForked)
		p.err = errUnreachable
		p.review()
		wantError(t, "while the member is unreachable", p.admit(3), ErrForked)
		p.err = nil
		p.startMember(newCopy(t, nil, 0), memberProcess+1)
		p.review()
		wantError(t, "after the restart", p.admit(3), nil)
	})
}

func TestForkLastsUntilTheLeaderRestarts(t *testing.T) {
	g := newForkedPair(t).member
	wantEqual(t, "forked from the same process", g.Answer("leader", Question{Process: leaderProcess, Leads: 3}).Forked, true)
	wantEqual(t, "the same process is trusted", g.Trusts("leader", 3), false)
	wantEqual(t, "forked from a new process", g.Answer("leader", Question{Process: leaderProcess + 1, Leads: 4}).Forked, false)
	wantEqual(t, "a new process is trusted", g.Trusts("leader", 4), true)
}

func TestForkIsLoggedOncePerProcess(t *testing.T) {
	p := newForkedPair(t)
	wantError(t, "the same process", p.leader.Compare(t.Context(), "member"), ErrForked)
	wantEqual(t, "log lines", strings.Count(p.log.String(), "\n"), 1)
	p.startMember(newCopy(t, intact, 4), memberProcess+1)
	wantError(t, "a new process", p.leader.Compare(t.Context(), "member"), ErrForked)
	wantEqual(t, "log lines", strings.Count(p.log.String(), "\n"), 2)
}

func TestReviewAsksEveryForkedMember(t *testing.T) {
	p := newPair(t, newCopy(t, intact, 4), nil)
	p.err = errUnreachable
	for _, member := range []string{"a", "b", "removed"} {
		p.leader.cut(member, memberProcess)
	}
	p.leader.Review(t.Context(), []string{"a", "b", "healthy"})
	wantEqual(t, "questions", p.asked, 2)
	wantEqual(t, "forked members", strings.Join(p.leader.Forked(), " "), "a b")
}

func TestNodeIsIsolatedUntilItLeadsOrFollows(t *testing.T) {
	for name, tt := range map[string]struct {
		then     func(*pair) error
		err      error
		isolated bool
	}{
		"it leads an admitted member":  {func(p *pair) error { return p.admit(2) }, nil, false},
		"it leads in a new term":       {func(p *pair) error { return p.admit(3) }, nil, false},
		"it fails to lead":             {func(p *pair) error { return p.admit(1) }, errNoVerdict, true},
		"it follows":                   {func(p *pair) error { return p.leader.Accept(leaderProcess) }, nil, false},
		"it refuses to follow":         {func(p *pair) error { return p.leader.Accept(ungated) }, ErrUnchecked, true},
		"the forked member is removed": {func(p *pair) error { p.review(); return nil }, nil, false},
	} {
		p := newPair(t, newCopy(t, intact, 4), newCopy(t, intact, 4))
		wantError(t, "Admit", p.admit(2), nil)
		p.leader.cut("forked", 30)
		wantError(t, name, tt.then(p), tt.err)
		wantEqual(t, name+": isolated", p.leader.Isolated(), tt.isolated)
	}
}

// A leader asks only once in each term, so a member that forgot the question would never get a lease.
func TestLateQuestionFromEarlierTerm(t *testing.T) {
	zero := func() uint64 { return 0 }
	c := &Copy{State: fsm.New().Snapshot, Log: raft.NewInmemStore(), Term: zero, LastIndex: zero}
	c.Resume(Point{Mark: 7, Index: 3})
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
