package history

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
)

var (
	// ErrForked is returned for a member whose history has forked from this node's.
	ErrForked = errors.New("the member's history has forked from this node's")
	// ErrUnchecked is returned for a leader that has not checked this process's history.
	ErrUnchecked = errors.New("the leader has not checked this node's history")

	errNoVerdict = errors.New("the member's history could not be checked")
)

// ungated stands for the process of a member that has made no claim.
const ungated = 0

// Config configures a Gate. All fields are required.
type Config struct {
	Copy *Copy
	// Process is the random ID of this process, which is not 0.
	Process uint64
	// Ask passes a question to a member's Gate.Answer. It returns nil if the member refuses it.
	Ask func(ctx context.Context, member string, q Question) (*Claim, error)
	// Leads reports whether this node is the leader of a term.
	Leads func(term uint64) bool
	// EnterTerm makes Raft follow in a later term.
	EnterTerm func(term uint64)
	Logger    *slog.Logger
}

// A Question asks a member for its Claim.
type Question struct {
	Process uint64 `cbor:"1,keyasint"`
	// Leads is the term of a leader that is about to check the claim, and otherwise 0.
	Leads uint64 `cbor:"2,keyasint,omitempty"`
	// Forked is the member's process if the sender has cut the link to it.
	Forked uint64 `cbor:"3,keyasint,omitempty"`
	// Point asks the member to compare its history with the sender's.
	Point Point `cbor:"4,keyasint"`
}

// A Claim describes a member's copy of the history.
type Claim struct {
	Process uint64  `cbor:"1,keyasint"`
	Term    uint64  `cbor:"2,keyasint"`
	Point   Point   `cbor:"3,keyasint"`
	Tail    []Entry `cbor:"4,keyasint,omitempty"`
	// Forked is set if the member has cut the link to the process that asked.
	Forked bool `cbor:"5,keyasint,omitempty"`
}

// A Gate decides which members may exchange entries with this node. A fork only cuts the link between
// two processes, which Raft takes for a partition. Nothing is stored, so a restart repeats the check.
// Its methods are safe for concurrent use.
type Gate struct {
	cfg Config

	mu       sync.Mutex
	admitted map[string]admission     // guarded by mu; by this node as leader
	checking map[string]chan struct{} // guarded by mu; closed when the check of a member ends
	askedIn  map[string]uint64        // guarded by mu; the last term in which each leader has asked
	forked   map[string]uint64        // guarded by mu; the process of each member that is cut off
	isolated bool                     // guarded by mu; neither led nor followed since the last cut
	hasCut   bool                     // guarded by mu
}

// An admission lets the leader of a term send entries to one process of a member.
type admission struct{ term, process uint64 }

// NewGate returns a gate that has admitted nobody.
func NewGate(cfg Config) *Gate {
	return &Gate{
		cfg: cfg, admitted: map[string]admission{}, checking: map[string]chan struct{}{},
		askedIn: map[string]uint64{}, forked: map[string]uint64{},
	}
}

// Admit returns nil if this node, as the leader of term, contains a member's history. It asks the
// member once in each term, and again after Revoke. It also returns the ID of the process that it
// has checked, which the member's Accept requires, or 0 if the member has made no claim.
func (g *Gate) Admit(ctx context.Context, member string, term uint64) (process uint64, err error) {
	for {
		g.mu.Lock()
		admitted, running := g.admitted[member], g.checking[member]
		_, isForked := g.forked[member]
		g.isolated = g.isolated && admitted.term != term
		mustCheck := !isForked && admitted.term != term && running == nil
		if mustCheck {
			g.checking[member] = make(chan struct{})
		}
		g.mu.Unlock()
		switch {
		case isForked:
			return 0, ErrForked
		case admitted.term == term:
			return admitted.process, nil
		case mustCheck:
			process, err := g.check(ctx, member, term)
			g.endCheck(member, admission{term, process}, err)
			return process, err
		}
		select {
		case <-running:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// check gives the leader's verdict. Raft guarantees that a leader has everything that was committed up
// to its term, so intact disks never appear forked.
func (g *Gate) check(ctx context.Context, member string, term uint64) (process uint64, err error) {
	claim, err := g.cfg.Ask(ctx, member, Question{Process: g.cfg.Process, Leads: term})
	if err != nil || claim == nil {
		return 0, err
	}
	if claim.Forked {
		g.cut(member, claim.Process)
		return 0, ErrForked
	}
	if claim.Term > term {
		g.cfg.EnterTerm(claim.Term) // Raft ignores the term in replies to heartbeats
		return 0, errNoVerdict
	}
	contained, err := g.cfg.Copy.contains(claim.Point)
	if contained {
		contained, err = g.cfg.Copy.matches(claim.Tail)
	}
	if err != nil || !g.cfg.Leads(term) { // a successor may have changed the log meanwhile
		return 0, errors.Join(errNoVerdict, err)
	}
	if !contained {
		g.cut(member, claim.Process)
		return 0, ErrForked
	}
	return claim.Process, nil
}

func (g *Gate) endCheck(member string, a admission, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.admitted[member] = a
		g.isolated = false
	}
	close(g.checking[member])
	delete(g.checking, member)
}

// Revoke makes the next Admit ask again, because the member may have restarted.
func (g *Gate) Revoke(member string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.admitted, member)
}

// Answer returns this node's claim.
func (g *Gate) Answer(member string, q Question) Claim {
	if q.Forked == g.cfg.Process || g.contradicts(q.Point) {
		g.cut(member, q.Process)
	}
	point := g.cfg.Copy.Reached()
	claim := Claim{Process: g.cfg.Process, Point: point}
	if q.Leads != 0 {
		claim.Tail = g.cfg.Copy.tail(point.Index)
	}
	claim.Term = max(point.Term, g.cfg.Copy.Term())
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.forked[member] != q.Process {
		delete(g.forked, member)
	}
	_, claim.Forked = g.forked[member]
	if q.Leads > g.askedIn[member] { // Raft's replication from an earlier term can outlive the next election
		g.askedIn[member] = q.Leads
	}
	return claim
}

// Accept returns nil if this node may take entries, commits or a snapshot from a leader. process is
// what the leader's Admit returned.
func (g *Gate) Accept(process uint64) error {
	if process != g.cfg.Process && (process != ungated || g.cfg.Copy.hasMark()) {
		return ErrUnchecked
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isolated = false
	return nil
}

// AcceptUngated is Accept for a leader from before 474bab80, which has no gate. If this node has marks,
// the leader was restored from an image with such a build, and the link is cut.
func (g *Gate) AcceptUngated(leader string) error {
	if g.cfg.Copy.hasMark() {
		g.cut(leader, ungated)
		return ErrForked
	}
	return g.Accept(ungated)
}

// Trusts reports whether this node may take a lease, a read index or the permission to resync from the
// leader of a term. A leader that has asked gives them only after Admit.
func (g *Gate) Trusts(leader string, term uint64) bool {
	g.mu.Lock()
	asked, hasAsked := g.askedIn[leader]
	_, isForked := g.forked[leader]
	g.mu.Unlock()
	if isForked {
		return false
	}
	return (hasAsked && asked >= term) || !g.cfg.Copy.hasMark()
}

// Compare cuts the link to a member, and returns ErrForked, if either of the two has committed
// something that contradicts the other's point. It needs no leader.
func (g *Gate) Compare(ctx context.Context, member string) error {
	claim, err := g.cfg.Ask(ctx, member, Question{Process: g.cfg.Process, Point: g.cfg.Copy.Reached()})
	if err != nil || claim == nil {
		return err
	}
	if claim.Forked || g.contradicts(claim.Point) {
		g.cut(member, claim.Process)
		return ErrForked
	}
	return nil
}

// contradicts reports whether this node has committed something else at another member's point.
func (g *Gate) contradicts(p Point) bool {
	c := g.cfg.Copy
	if p.Mark == 0 || p.Index > c.Reached().Index || p.Index > c.LastIndex() {
		return false
	}
	contained, err := c.contains(p)
	return err == nil && !contained
}

func (g *Gate) cut(member string, process uint64) {
	g.mu.Lock()
	before, isForked := g.forked[member]
	known := isForked && before == process
	if !known {
		g.forked[member] = process
		g.isolated, g.hasCut = true, true
		delete(g.admitted, member)
	}
	g.mu.Unlock()
	if !known {
		g.cfg.Logger.Error("this node's history and a member's have forked, as after a disk was restored: "+
			"both keep their data and stop replicating to each other; run kmsd status", "member", member)
	}
}

// Review tells the members that are cut off about the fork. It restores the link to one that has
// restarted, which the leader then checks again, and forgets those that are no longer members.
func (g *Gate) Review(ctx context.Context, members []string) {
	g.mu.Lock()
	maps.DeleteFunc(g.forked, func(member string, _ uint64) bool { return !slices.Contains(members, member) })
	forked := maps.Clone(g.forked)
	g.mu.Unlock()
	for member, process := range forked {
		claim, err := g.cfg.Ask(ctx, member, Question{Process: g.cfg.Process, Forked: process})
		if claim == nil {
			claim = &Claim{Process: ungated}
		}
		if err != nil || claim.Process == process {
			continue
		}
		g.mu.Lock()
		if g.forked[member] == process {
			delete(g.forked, member)
		}
		g.mu.Unlock()
	}
}

// IsForked reports whether the link to a member is cut.
func (g *Gate) IsForked(member string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, isForked := g.forked[member]
	return isForked
}

// Forked returns the sorted IDs of the members that are cut off.
func (g *Gate) Forked() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.forked))
}

// HasCut reports whether this process has ever cut a link.
func (g *Gate) HasCut() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hasCut
}

// Isolated reports whether this node has cut a link, and has neither led nor followed since.
func (g *Gate) Isolated() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isolated && len(g.forked) > 0
}
