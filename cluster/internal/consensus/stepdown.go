package consensus

import (
	"errors"
	"time"
)

const (
	// abstainTimeouts is for how many election timeouts a leader that has stepped down is no candidate.
	abstainTimeouts = 10
	// maxAbstention limits that time, because the others may be unable to elect a leader.
	maxAbstention = 15 * time.Second
)

var errSteppedDown = errors.New("this node has stepped down, so that another can lead")

// A resignation is the last call of StepDown.
type resignation struct {
	term         uint64
	abstainUntil time.Duration // on the boot clock
}

// StepDown ends this node's leadership of a term. A leadership transfer would need Raft's main goroutine and
// working replication. StepDown needs neither: the node stops sending heartbeats, which Raft takes for a
// partition. It has the longest log and would win again, so it also sits out the next election.
func (n *Raft) StepDown(term uint64) {
	abstention := min(abstainTimeouts*n.ReloadableConfig().ElectionTimeout, maxAbstention)
	n.resigned.Store(&resignation{term, n.cfg.Boot() + abstention})
}

func (n *Raft) hasSteppedDown(term uint64) bool {
	r := n.resigned.Load()
	return r != nil && term <= r.term
}

func (n *Raft) abstains() bool {
	r := n.resigned.Load()
	return r != nil && n.cfg.Boot() < r.abstainUntil
}
