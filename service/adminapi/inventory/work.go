package inventory

import "github.com/kmsd/kmsd/fsm"

// Work is counted in units of roughly 100 ns. It is counted and not timed, and ignores what is
// cached, so that every node ends a batch at the same key.
const (
	// batchWork is the work after which a batch of keys ends.
	batchWork = 2_700_000
	// repeatWork bounds a later page of a batch, which may have grown since the first.
	repeatWork = batchWork * 5 / 4
	// pageWork is the work of reading a page's columns, after which the page ends.
	pageWork = 400_000

	workID       = 2 // listing a key and ranking it
	workLookup   = 6 // finding a record
	workDecision = 8 // a decision that is evaluated
	workItem     = 1 // an alias or a tag

	textBytesPerWork = 64  // searching a description
	prefixesPerWork  = 16  // comparing a key's owner
	stepsPerWork     = 32  // evaluating policies
	policyUnit       = 512 // key policies are measured in multiples of this many bytes
	workCompile      = 250 // compiling one policyUnit
)

// A meter counts the work of a call.
type meter struct {
	work int
	// policies has the sizes of the key policies that were used, in policyUnits.
	policies map[[32]byte]int
}

// countDecision counts a decision under a key policy, and the policy's compilation if it is new.
// A decision that was reused has no steps.
func (m *meter) countDecision(view *fsm.View, policy [32]byte, steps int) {
	size, seen := m.policies[policy]
	if !seen {
		if m.policies == nil {
			m.policies = map[[32]byte]int{}
		}
		text, _ := view.PolicyText(policy)
		size = 1 + len(text)/policyUnit
		m.policies[policy] = size
		m.work += size * workCompile
	}
	if steps > 0 {
		m.work += workDecision + steps/stepsPerWork
	}
	m.work += 1 + size/2
}
