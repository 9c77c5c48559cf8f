// Package divergence compares the members' states, and decides which member rebuilds its own.
//
// Every member keeps a checkpoint of its state at the same log index. It asks the others for the
// digests of theirs and judges only itself, so a leader's state counts no more than any other.
//
// Trust: the reports come from authenticated members. A minority that lies can cause warnings and delay
// a rebuild. Only a majority of the voters can make a member rebuild.
package divergence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Report describes a member's latest checkpoint. Later releases may add fields.
type Report struct {
	Index  uint64   `cbor:"1,keyasint"` // 0 if there is no checkpoint
	Digest [32]byte `cbor:"2,keyasint"`
	// Damaged is set if a record has changed in the member's memory. The digest may not show that.
	Damaged bool   `cbor:"3,keyasint,omitempty"`
	Release string `cbor:"4,keyasint"`
	// Granted is set in the reply to a claim if it is the caller's turn to rebuild.
	Granted bool `cbor:"5,keyasint,omitempty"`
}

func (r Report) matches(other Report) bool {
	return !r.Damaged && !other.Damaged && r.Digest == other.Digest
}

// A comparison holds the reports for one checkpoint, by member ID, including this member's own.
type comparison struct {
	self    string
	reports map[string]Report
	voters  []string
}

// isMajority reports whether more than half of the voters have a property.
func isMajority(voters []string, has func(id string) bool) bool {
	count := 0
	for _, id := range voters {
		if has(id) {
			count++
		}
	}
	return 2*count > len(voters)
}

// matching returns the members whose state equals that of id, including id unless it is damaged.
func (c comparison) matching(id string) []string {
	return c.filter(func(r Report) bool { return r.matches(c.reports[id]) })
}

// differing returns the members whose state differs from this member's.
func (c comparison) differing() []string {
	return c.filter(func(r Report) bool { return !r.matches(c.reports[c.self]) })
}

func (c comparison) filter(keep func(Report) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.reports)), func(id string) bool { return !keep(c.reports[id]) })
}

// majority returns the members that share their state with a majority of the voters, or nil. A sole
// voter needs a second member to confirm it.
func (c comparison) majority() []string {
	for _, id := range c.voters {
		group := c.matching(id)
		if len(group) > 1 && isMajority(c.voters, func(voter string) bool { return slices.Contains(group, voter) }) {
			return group
		}
	}
	return nil
}

func (c comparison) isInMajority() bool { return slices.Contains(c.majority(), c.self) }

func (c comparison) hasOtherReleases() bool {
	return len(c.filter(func(r Report) bool { return r.Release != c.reports[c.self].Release })) > 0
}

// isOutvoted reports whether a majority has another state than this member.
func (c comparison) isOutvoted() bool { return c.majority() != nil && !c.isInMajority() }

// warning describes the difference, or returns "" if there is none. name names a member.
func (c comparison) warning(name func(id string) string) string {
	own, differing := c.reports[c.self], c.differing()
	if len(differing) == 0 {
		return ""
	}
	if own.Damaged {
		return "a record is damaged in this node's memory, so it writes no snapshots or backups: restart it, and test its memory"
	}
	for i, id := range differing {
		differing[i] = name(id)
	}
	text := fmt.Sprintf("at log entry %d, this node's state differs from that of %s", own.Index, strings.Join(differing, " and "))
	switch {
	case c.hasOtherReleases():
		return text + ". No node rebuilds its state while the members run different releases"
	case c.isInMajority():
		return text + ". This node agrees with the majority, and the others rebuild their states one at a time"
	case c.isOutvoted():
		return text + ". This node is in the minority, and rebuilds its state when no other node does"
	}
	return text + ". No node rebuilds its state, because no majority agrees"
}
