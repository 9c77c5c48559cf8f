package node_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/test/testkit"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// One node reports the traffic, the key activity and the disks of all nodes, and a dead one's
// traffic is missing.
func TestOverviewFromAnyNode(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		key := c.NewKey(0)
		for i := range 3 {
			c.encrypt(i, key)
		}
		time.Sleep(61 * time.Second)
		var activity admin.GetKeyActivityResponse
		c.admin(1, "GetKeyActivity", `{"keyId":"`+key+`"}`, &activity)
		if ops := activity.Operations; len(ops) != 2 || ops[0].Calls != 3 || ops[1].Calls != 1 || activity.Incomplete || activity.Truncated {
			t.Errorf("got the activity %+v", activity)
		}
		c.wantTraffic(3)
		c.Stop(2)
		var status admin.GetStatusResponse
		c.Until("the warning about the quorum", func() bool {
			c.Ready()
			c.admin(0, "GetStatus", ``, &status)
			return status.Quorum != nil && status.Quorum.FailureTolerance == 0
		})
		if n := len(status.Warnings); len(status.Fixes) != n || status.Fixes[n-1].Warning != status.Warnings[n-1] || status.Fixes[n-1].Command == "" {
			t.Errorf("the warnings %q have the fixes %q", status.Warnings, status.Fixes)
		}
		c.wantTraffic(2)
	})
}

func (c *testCluster) wantTraffic(nodes int) {
	c.t.Helper()
	var traffic admin.GetTrafficResponse
	c.admin(0, "GetTraffic", ``, &traffic)
	for _, n := range traffic.Nodes {
		if len(n.Minutes) == 0 || n.Minutes[0].Requests == 0 || n.Minutes[0].P99 == 0 {
			c.t.Errorf("got %+v", n)
		}
	}
	var list admin.ListMembersResponse
	c.admin(0, "ListMembers", ``, &list)
	detailed := 0
	for _, m := range list.Members {
		if len(m.Volumes) > 0 && !m.CertificateExpires.IsZero() {
			detailed++
		}
	}
	if len(traffic.Nodes) != nodes || detailed != nodes {
		c.t.Errorf("%d nodes have traffic and %d have details, want %d", len(traffic.Nodes), detailed, nodes)
	}
}

func TestAccountSeesOnlyItsOwnUsage(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		callers := map[string]testkit.Caller{testkit.Account: testkit.Root, testkit.OtherAccount: testkit.Other}
		for _, who := range callers {
			c.DoAs(0, who, "CreateKey", obj{})
		}
		time.Sleep(2 * time.Second)
		month := `{"month":"` + time.Now().UTC().Format("2006-01") + `"`
		for account, who := range callers {
			usage, err := c.accountUsage(account, who, month+`}`)
			check(t, err)
			if u := usage.Usage; len(u) == 0 || u[0].AccountID != account || u[len(u)-1].AccountID != account || usage.NextMarker != "" {
				t.Errorf("%s got %+v", account, usage)
			}
		}
		if usage, err := c.accountUsage(testkit.OtherAccount, testkit.Other, month+`,"marker":"`+testkit.Account+`"}`); err == nil {
			t.Errorf("another account's marker gave %+v", usage)
		}
	})
}

func (c *testCluster) accountUsage(account string, who testkit.Caller, body string) (out admin.GetUsageResponse, err error) {
	session, err := c.Nodes[0].Service.Open(c.t.Context())
	check(c.t, err)
	response, err := session.Do(c.t.Context(), &service.Call{
		Service: admin.ServiceName, Operation: "GetAccountUsage", Body: []byte(body), Region: testkit.Region,
		RequestID: service.NewUUID(), Principal: kms.RootPrincipal(account, who.AccessKey),
	})
	if err != nil {
		return out, err
	}
	return out, json.Unmarshal(response, &out)
}
