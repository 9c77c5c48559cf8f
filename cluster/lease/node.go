package lease

import "time"

// A Lease is the permission to serve reads from this node's own state. The zero value
// permits nothing.
type Lease struct {
	Term uint64
	// Index is the index that must be applied.
	Index uint64
	// Until is when the lease expires, on the node's boot clock.
	Until time.Duration
	// Since is the node's clock reading at the start of the lease.
	Since Reading
}

// Fault returns nil if the lease is valid at now on a node with the given applied index, and the
// reason otherwise.
func (l Lease) Fault(now Reading, applied uint64) error {
	switch {
	case l.Until == 0:
		return ErrNone
	case now.Boot >= l.Until:
		return ErrExpired
	case (now.wall() - l.Since.wall() - (now.Boot - l.Since.Boot)).Abs() > maxStep:
		return ErrClock
	case applied < l.Index:
		return ErrBehind
	}
	return nil
}

// Leases holds a node's two leases: the usable one that expires last, and the newest. The node may
// serve while either is valid.
type Leases [2]Lease

// Fault returns nil if either lease is valid, and the reason otherwise.
func (l *Leases) Fault(now Reading, applied uint64) error {
	if l[0].Fault(now, applied) == nil {
		return nil
	}
	return l[1].Fault(now, applied)
}

// A Node is a member's side of the protocol: its leases and the terms that it has confirmed. It
// lives as long as the process.
type Node struct {
	inc    uint64
	term   uint64 // no lease from an earlier term remains
	leases Leases
	stable uint64
	// Grants from the term revoked, up to and including the round revokedRound, are ignored.
	revoked, revokedRound uint64

	// These fields record the terms that the node has confirmed as a voter, by replying or by
	// leading: the last two, and an upper bound on when it confirmed any other.
	last, previous confirmation
	older          time.Duration
}

// NewNode returns the Node for a process with start count inc. Which terms the previous process
// confirmed is unknown, so now, which must be after that process exited, counts as its last
// confirmation.
func NewNode(inc uint64, now Reading) *Node { return &Node{inc: inc, older: now.Boot} }

// Take handles a Beat received at now. term is the node's current Raft term, leads is whether Raft
// considers the sender the leader, and applied is the index that the state machine has published.
// Take returns false and changes nothing if the Beat is rejected.
//
// The term must be read in the same critical section as this call, because a node must not confirm
// a term after it has voted in a later one.
func (n *Node) Take(b Beat, term uint64, leads bool, applied uint64, now Reading) bool {
	if b.Term != term || !leads {
		return false
	}
	n.enter(term)
	n.confirm(term, b.From, now)
	n.stable = max(n.stable, b.Stable)
	switch {
	case b.Revoke:
		n.leases = Leases{}
		n.revoked, n.revokedRound = term, b.Round
	case b.Grant.Length > 0 && b.Grant.Inc == n.inc && !(n.revoked == term && b.Round <= n.revokedRound):
		n.add(Lease{term, b.Grant.Index, b.Grant.Asked.Boot + b.Grant.Length - Margin, b.Grant.Asked}, applied, now)
	}
	return true
}

// enter drops the leases of earlier terms.
func (n *Node) enter(term uint64) {
	if term > n.term {
		n.term, n.leases = term, Leases{}
	}
}

// add adds a new lease. An older lease is kept if it is already usable, so that the node continues
// to serve until it has applied the new lease's index.
func (n *Node) add(l Lease, applied uint64, now Reading) {
	if last := n.leases[1]; last.Until > n.leases[0].Until && last.Fault(now, applied) == nil {
		n.leases[0] = last
	}
	n.leases[1] = l
}

// Leases returns the leases that the node has.
func (n *Node) Leases() Leases { return n.leases }

// Stable returns the highest stable index that a leader has reported, which may be this
// node.
func (n *Node) Stable() uint64 { return n.stable }

// Learn records that index is stable, for reports from a leader that do not arrive in a Beat.
func (n *Node) Learn(index uint64) { n.stable = max(n.stable, index) }
