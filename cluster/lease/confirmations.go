package lease

import "time"

// A confirmation is the last time that a node confirmed a term.
type confirmation struct {
	term   uint64
	leader string // the Beat's From
	at     time.Duration
}

// confirm records that the node confirmed term as current at now.
func (n *Node) confirm(term uint64, leader string, now Reading) {
	if term > n.last.term {
		n.older = max(n.older, n.previous.at)
		n.previous = n.last
	}
	n.last = confirmation{term, leader, now.Boot}
}

// prior returns the node's last confirmation of a term earlier than term, and an upper bound on when
// it confirmed any other earlier term.
func (n *Node) prior(term uint64) (c confirmation, others time.Duration) {
	switch {
	case n.last.term < term:
		return n.last, max(n.older, n.previous.at)
	case n.last.term == term:
		return n.previous, n.older
	}
	return confirmation{}, max(n.older, n.previous.at)
}

// Acked returns how long before now, at least, the node last confirmed a term earlier than term.
func (n *Node) Acked(term uint64, now Reading) time.Duration {
	c, others := n.prior(term)
	return max(0, now.Boot-max(c.at, others))
}

// Prior returns the values of Reply.Prior and Reply.AckedOthers for the leader of term.
func (n *Node) Prior(term uint64, now Reading) (prior uint64, ackedOthers time.Duration) {
	c, others := n.prior(term)
	return c.term, max(0, now.Boot-others)
}

// Configured records that a cluster configuration was written to this node's disk. That counts as a
// confirmation, because a majority of the new configuration need not overlap with a majority of the
// configuration two changes earlier, and leases from a leader of that time may still be valid.
func (n *Node) Configured(now Reading) { n.older = now.Boot }
