package server_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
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
		if ops := activity.Operations; len(ops) != 2 || ops[0].Calls != 3 || ops[1].Calls != 1 || activity.Incomplete {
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
		var created struct{ AccessKeyID string }
		c.admin(0, "CreateAccount", `{"accountId":"`+testkit.OtherAccount+`"}`, &created)
		other := awstypes.RootPrincipal(testkit.OtherAccount, created.AccessKeyID)
		callers := []awstypes.Principal{awstypes.RootPrincipal(testkit.Account, testkit.AccessKey), other}
		for _, who := range callers {
			check(t, c.callAs(who, "kms", "CreateKey", `{}`, new(obj)))
		}
		time.Sleep(2 * time.Second)
		month := `{"month":"` + time.Now().UTC().Format("2006-01") + `"`
		for _, who := range callers {
			var usage admin.GetUsageResponse
			check(t, c.callAs(who, "kmsd", "GetAccountUsage", month+`}`, &usage))
			if u := usage.Usage; len(u) == 0 || u[0].AccountID != who.Account || u[len(u)-1].AccountID != who.Account || usage.NextMarker != "" {
				t.Errorf("%s got %+v", who.Account, usage)
			}
		}
		err := c.callAs(other, "kmsd", "GetAccountUsage", month+`,"marker":"`+testkit.Account+`"}`, new(obj))
		if !errors.Is(err, &awstypes.Error{Code: awstypes.CodeValidation}) {
			t.Errorf("another account's marker gave %v", err)
		}
	})
}

func (c *testCluster) callAs(who awstypes.Principal, serviceName, op, body string, out any) error {
	session, err := c.Nodes[0].Service.Open(c.t.Context())
	check(c.t, err)
	response, err := session.Do(c.t.Context(), &service.Call{
		Service: serviceName, Operation: op, Body: []byte(body), Region: testkit.Region, RequestID: service.NewUUID(), Principal: who,
	})
	if err != nil {
		return err
	}
	return json.Unmarshal(response, out)
}
