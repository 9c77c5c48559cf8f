package admincmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// Sites returns the members' sites, sorted.
func Sites(members []admin.Member) (sites []string) {
	for _, m := range members {
		if m.Site != "" {
			sites = append(sites, m.Site)
		}
	}
	slices.Sort(sites)
	return slices.Compact(sites)
}

// DescribeSites says which site's loss would end the quorum. It returns "" without sites or a quorum.
func DescribeSites(list *admin.ListMembersResponse) string {
	switch {
	case len(Sites(list.Members)) == 0 || list.Quorum.Healthy < list.Quorum.Needed:
		return ""
	case len(list.CriticalSites) > 0:
		return describeCritical(list.CriticalSites)
	case slices.ContainsFunc(list.Members, func(m admin.Member) bool { return m.Site == "" && !m.NonVoter }):
		return "some members have no site, so it is not known which site's loss would end the quorum"
	}
	return "the quorum survives the loss of any one site"
}

func describeCritical(sites []string) string {
	return "losing site " + safetext.Line(strings.Join(sites, " or ")) + " would end the quorum"
}

// removalWarnings returns lines about the consequences of removing a member.
func removalWarnings(members []admin.Member, id string) (text string) {
	if fork := doctor.ForkWarning(members, id); fork != "" {
		text += "Warning: " + safetext.Line(fork) + ".\nIf the comparison has printed this command, continue.\n"
	}
	var rest []cluster.MemberStatus
	for _, m := range members {
		if m.MemberID != id {
			rest = append(rest, cluster.MemberStatus{Role: m.Role, Site: m.Site, Healthy: m.Healthy})
		} else if !m.StaleUntil.IsZero() {
			text += "Warning: if this member is still running, it may serve stale reads until " + m.StaleUntil.Format(time.RFC3339) + ".\n"
		}
	}
	removed := memberList{all: members}.withID(id)
	if removed != nil && removed.Role != admin.RoleNonvoter {
		text += toleranceWarning(rest)
	}
	if critical := cluster.CriticalSites(rest); len(critical) > 0 && len(Sites(members)) > 1 {
		text += "Warning: without this member, " + describeCritical(critical) + ".\n"
	}
	return text
}

// toleranceWarning returns a line if the remaining voters are only just a quorum. The cluster itself refuses fewer.
func toleranceWarning(rest []cluster.MemberStatus) string {
	quorum := cluster.QuorumOf(rest)
	switch {
	case quorum.Voters == 0 || quorum.Healthy != quorum.Needed:
		return ""
	case quorum.Voters == 1:
		return "Warning: the remaining voter tolerates no failure: if it stops, the cluster stops.\n"
	}
	return fmt.Sprintf("Warning: the remaining %d voters tolerate no failure: if one more stops, the cluster loses its quorum.\n", quorum.Voters)
}
