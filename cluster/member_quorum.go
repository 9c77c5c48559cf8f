package cluster

import "slices"

// Quorum describes how many failures the cluster can tolerate.
type Quorum struct {
	Voters  int
	Healthy int // voters that are reachable, serving and caught up
	Needed  int // voters that must agree: a majority
	// FailureTolerance is how many more voters can fail without a loss of quorum.
	FailureTolerance int
}

// QuorumOf computes the Quorum from the members as the leader sees them.
func QuorumOf(members []MemberStatus) Quorum {
	var q Quorum
	for _, m := range members {
		if m.Role != RoleLeader && m.Role != RoleVoter {
			continue
		}
		q.Voters++
		if m.Healthy {
			q.Healthy++
		}
	}
	q.Needed = q.Voters/2 + 1
	q.FailureTolerance = max(0, q.Healthy-q.Needed)
	return q
}

// CriticalSites returns the sites whose loss would leave too few healthy voters for a quorum, sorted.
func CriticalSites(members []MemberStatus) (sites []string) {
	q := QuorumOf(members)
	for site, voters := range healthyVotersBySite(members) {
		if site != "" && q.Healthy >= q.Needed && voters > q.FailureTolerance {
			sites = append(sites, site)
		}
	}
	slices.Sort(sites)
	return sites
}

func healthyVotersBySite(members []MemberStatus) map[string]int {
	count := map[string]int{}
	for _, m := range members {
		if m.Healthy && (m.Role == RoleLeader || m.Role == RoleVoter) {
			count[m.Site]++
		}
	}
	return count
}

// IsNonVoter reports whether this node has joined as a member that is never promoted.
func (n *Node) IsNonVoter() bool {
	r, ok := n.machine.View().Node(n.id)
	return ok && r.NonVoter
}

// toleranceGauge is the failure tolerance on the leader, -1 elsewhere.
func (n *Node) toleranceGauge() float64 {
	l := n.lead.Load()
	if l == nil || !l.isOpen() {
		return -1
	}
	members, err := l.memberStatus()
	if err != nil {
		return -1
	}
	return float64(QuorumOf(members).FailureTolerance)
}
