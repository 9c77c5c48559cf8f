package doctorcmd

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// addCustody shows each member's api.custody. Either value is a valid choice, but one member that accepts
// the custody calls over the network defeats the setting of all others.
func (e *examination) addCustody() {
	settings := e.custodyByMember()
	anySocket := slices.Contains(slices.Collect(maps.Values(settings)), admin.CustodySocket)
	const defeats = ", so an administrator's access key can copy every key, although other members have socket"
	for _, n := range e.cluster.probes {
		setting, known := settings[n.MemberID]
		result := doctor.Cluster.OK("api.custody is " + cmp.Or(setting, admin.CustodyNetwork))
		switch {
		case !known:
			continue
		case anySocket && setting == "":
			result = doctor.Cluster.Warn("this release has no api.custody"+defeats, nil, fixUpgrade)
		case anySocket && setting != admin.CustodySocket:
			result = doctor.Cluster.Warn(result.Text+defeats, nil, doctor.FixSettings)
		}
		e.report.add(cmp.Or(n.Name, n.MemberID), result)
	}
}

// custodyByMember has "" for a member whose release lacks the setting, and no entry for one that has not answered.
func (e *examination) custodyByMember() map[string]string {
	settings := map[string]string{}
	for _, m := range e.cluster.members {
		if e.runsOtherRelease(&m) {
			settings[m.MemberID] = "" // the oldest releases send no facts
		}
	}
	for _, n := range e.cluster.probes {
		var facts doctor.Facts
		if json.Unmarshal(n.Facts, &facts) == nil {
			settings[n.MemberID] = facts.Custody
		}
	}
	return settings
}
