package doctorcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

func unreachable(id string) doctor.Result {
	return doctor.Labeled(doctor.Ports.Fail("no TCP connection", nil, doctor.FixUnreachable(id+":9500", "tcp")), doctor.KindUnreachable, id)
}

// In each case, n1 cannot connect to n3.
func TestOnlyStoppedMembersAreToldToStart(t *testing.T) {
	t.Parallel()
	leader := admin.Member{MemberID: "n1", Role: admin.RoleLeader, Healthy: true}
	heard := func(ms int64) admin.Member { return admin.Member{MemberID: "n3", Healthy: true, LastContact: &ms} }
	fails := []doctor.Result{unreachable("n3")}
	for name, c := range map[string]struct {
		listed    []admin.Member
		ofN2      []doctor.Result
		n3Problem string
		want      string
	}{
		"nobody reaches it":          {[]admin.Member{leader, {MemberID: "n3"}}, fails, "silent", doctor.KindUnreachable},
		"there is no leader":         {[]admin.Member{heard(200)}, fails, "silent", doctor.KindUnreachable},
		"another's test has hung":    {nil, []doctor.Result{doctor.Ports.Fail("no result", nil, "")}, "silent", doctor.KindUnreachable},
		"it has answered the probe":  {nil, fails, "", doctor.KindBlocked},
		"the leader hears it":        {[]admin.Member{leader, heard(200)}, fails, "silent", doctor.KindBlocked},
		"it has just crashed":        {[]admin.Member{leader, heard(1200)}, fails, "silent", doctor.KindUnreachable},
		"it was the leader":          {[]admin.Member{leader, {MemberID: "n3", LastContact: new(int64(200))}}, fails, "silent", doctor.KindUnreachable},
		"another's result is old":    {[]admin.Member{leader, heard(1200)}, nil, "silent", doctor.KindUnreachable},
		"only the leader is cut off": {[]admin.Member{leader, heard(7000)}, nil, "silent", doctor.KindBlocked},
		"another member reaches it":  {nil, nil, "silent", doctor.KindBlocked},
		"it has just been removed":   {[]admin.Member{leader}, nil, "silent", ""},
	} {
		facts := []byte(`{"members":[{"id":"n3"}]}`)
		state := clusterState{members: c.listed, probeTime: time.Second, probes: []admin.NodeProbe{
			{MemberID: "n1", Facts: facts, Results: []doctor.Result{unreachable("n3")}},
			{MemberID: "n2", Facts: facts, Results: append([]doctor.Result(nil), c.ofN2...)},
			{MemberID: "n3", Problem: c.n3Problem},
		}}
		state.reviewLinks()
		var got doctor.Result
		if results := state.probes[0].Results; len(results) > 0 {
			got = results[0]
		}
		if got.Kind != c.want || strings.Contains(got.Fix, doctor.FixStart) != (c.want == doctor.KindUnreachable) {
			t.Errorf("%s: got %+v, want the kind %q", name, got, c.want)
		}
	}
}

// n1 still has its result from before the start of the node "new", which finds another node at the address of n2.
func TestOnlyTheNodeAtAnAddressOverrulesAnOldResult(t *testing.T) {
	t.Parallel()
	replaced := doctor.Labeled(doctor.Ports.Fail("another node has replaced n2", nil, ""), doctor.KindReplaced, "n2")
	for address, want := range map[string]string{"b:9500": doctor.KindReplaced, "c:9500": doctor.KindUnreachable} {
		facts := []byte(`{"members":[{"id":"n2","address":"b:9500"},{"id":"new","address":"` + address + `"}]}`)
		state := clusterState{probes: []admin.NodeProbe{
			{MemberID: "n1", Facts: facts, Results: []doctor.Result{unreachable("n2")}},
			{MemberID: "n2", Problem: "silent"},
			{MemberID: "new", Facts: facts, Results: []doctor.Result{replaced}},
		}}
		state.reviewLinks()
		if got := state.probes[0].Results[0]; got.Kind != want {
			t.Errorf("with the new node at %s: got %+v, want the kind %q", address, got, want)
		}
	}
}
