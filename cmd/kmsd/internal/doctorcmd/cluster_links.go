package doctorcmd

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// reviewLinks corrects each member's results about its links with what the others know.
func (c *clusterState) reviewLinks() {
	running := map[string]bool{}
	for _, probe := range c.probes {
		running[probe.MemberID] = c.runs(&probe)
	}
	for i := range c.probes {
		probe := &c.probes[i]
		probe.Results = slices.DeleteFunc(probe.Results, c.isAboutRemoved)
		for j, r := range probe.Results {
			if r.Kind != doctor.KindUnreachable {
				continue
			}
			if running[r.Subject] {
				probe.Results[j] = doctor.Blocked(r)
			} else if replaced, ok := c.resultOfSuccessor(r.Subject); ok {
				probe.Results[j] = replaced
			}
		}
	}
}

// resultOfSuccessor returns what the node that now has a member's address says about that member. For some seconds
// after that node's start, the others reuse their result that nothing listens there.
func (c *clusterState) resultOfSuccessor(id string) (doctor.Result, bool) {
	address := c.addressOf(id)
	for _, probe := range c.probes {
		i := slices.IndexFunc(probe.Results, func(r doctor.Result) bool { return r.Kind == doctor.KindReplaced && r.Subject == id })
		if i >= 0 && address != "" && c.addressOf(probe.MemberID) == address {
			return probe.Results[i], true
		}
	}
	return doctor.Result{}, false
}

// addressOf returns a member's cluster address, or "" if no member knows it.
func (c *clusterState) addressOf(id string) string {
	for _, probe := range c.probes {
		var facts doctor.Facts
		_ = json.Unmarshal(probe.Facts, &facts) // without them, it lists no member
		for _, p := range facts.Members {
			if p.ID == id && p.Address != "" {
				return p.Address
			}
		}
	}
	return ""
}

// isAboutRemoved matches the link to a node that the leader no longer lists. Members reuse their results
// for some seconds after a removal.
func (c *clusterState) isAboutRemoved(r doctor.Result) bool {
	isLink := r.Kind == doctor.KindUnreachable || r.Kind == doctor.KindReplaced
	isListed := slices.ContainsFunc(c.members, func(m admin.Member) bool { return m.MemberID == r.Subject })
	return isLink && hasLeader(c.members) && !isListed
}

// runs reports whether a member has answered the probe, the leader or another member. One that has just
// crashed is still listed as healthy, so the leader must have heard it since the probe began. A new leader
// counts the silence of a crashed one from its own election, but does not list it as healthy.
func (c *clusterState) runs(probe *admin.NodeProbe) bool {
	isHealthy := slices.ContainsFunc(c.members, func(m admin.Member) bool { return m.MemberID == probe.MemberID && m.Healthy })
	if probe.Problem == "" || (isHealthy && c.wasHeardWithin(probe.MemberID, c.probeTime)) {
		return true
	}
	if c.wasHeardWithin(probe.MemberID, c.probeTime+resultReuse) {
		return false // another member's success may be from before a crash
	}
	return slices.ContainsFunc(c.probes, func(other admin.NodeProbe) bool { return reaches(&other, probe.MemberID) })
}

// resultReuse is how long a member reuses the results of its tests.
const resultReuse = 5 * time.Second

// wasHeardWithin reports whether a leader has heard a member so recently.
func (c *clusterState) wasHeardWithin(id string, period time.Duration) bool {
	return hasLeader(c.members) && slices.ContainsFunc(c.members, func(m admin.Member) bool {
		return m.MemberID == id && m.LastContact != nil && *m.LastContact < period.Milliseconds()
	})
}

// reaches reports whether a member has connected to another. A failure without a subject may concern any link.
func reaches(from *admin.NodeProbe, id string) bool {
	var facts doctor.Facts
	_ = json.Unmarshal(from.Facts, &facts) // without them, it lists no member
	isListed := slices.ContainsFunc(facts.Members, func(p doctor.Peer) bool { return p.ID == id })
	return isListed && !slices.ContainsFunc(from.Results, func(r doctor.Result) bool {
		return r.Check == string(doctor.Ports) && r.Level == doctor.Failed && (r.Subject == id || r.Subject == "")
	})
}
