package doctorcmd

import (
	"cmp"
	"encoding/json"

	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// addCustody shows each member's api.custody. Either value is a valid choice, but one member that accepts
// the custody calls over the network defeats the setting of all others.
func (e *examination) addCustody() {
	byMember := e.factsByMember()
	anySocket := false
	for _, facts := range byMember {
		anySocket = anySocket || facts.Custody == admin.CustodySocket
	}
	const defeats = ", so an administrator's access key can copy every key, although other members have socket"
	for _, n := range e.cluster.probes {
		facts, known := byMember[n.MemberID]
		result := doctor.Cluster.OK("api.custody is " + cmp.Or(facts.Custody, admin.CustodyNetwork))
		switch {
		case !known:
			continue
		case anySocket && facts.Custody == "":
			result = doctor.Cluster.Warn("this release has no api.custody"+defeats, nil, fixUpgrade)
		case anySocket && facts.Custody != admin.CustodySocket:
			result = doctor.Cluster.Warn(result.Text+defeats, nil, facts.Host.Fit(doctor.FixSettings)+"  # set api.custody to socket")
		}
		e.report.add(cmp.Or(n.Name, n.MemberID), result)
	}
}

// factsByMember has no entry for a member that has not answered.
func (e *examination) factsByMember() map[string]doctor.Facts {
	byMember := map[string]doctor.Facts{}
	for _, m := range e.cluster.members {
		if e.runsOtherRelease(&m) {
			byMember[m.MemberID] = doctor.Facts{} // the oldest releases send none
		}
	}
	for _, n := range e.cluster.probes {
		var facts doctor.Facts
		if json.Unmarshal(n.Facts, &facts) == nil {
			byMember[n.MemberID] = facts
		}
	}
	return byMember
}
