package ssmapi_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// leadAfter advances the clocks, and lets a new leader scan twice. It returns the types of all the
// policies that have been applied so far.
func (c client) leadAfter(d time.Duration) (applied list) {
	c.Advance(d)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c.NewService().Lead(ctx, c.Apply(c.t, fsm.LeaderOpen{Term: 2, NodeID: "leader"}))
	for _, event := range c.Events(c.t, "ParameterPolicyAction") {
		applied = append(applied, event["serviceEventDetails"].(obj)["policyType"])
	}
	return applied
}

func TestPoliciesAreApplied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const unchanged, warning = "NoChangeNotification", "ExpirationNotification"
		c := start(t)
		c.put("/a/p", "v", "Tier", "Advanced", "Policies", policies(expiresAfter(48*time.Hour), warnsBefore("1", "Days"), unchangedFor(20, "Hours")))
		same(t, c.leadAfter(20*time.Hour-time.Millisecond), nil)
		same(t, c.leadAfter(time.Millisecond), list{unchanged})
		same(t, c.leadAfter(4*time.Hour), list{unchanged, warning})
		var statuses list
		c.overwrite("/a/p", "v")
		for _, p := range c.describe("/a/p")["Policies"].(list) {
			statuses = append(statuses, p.(obj)["PolicyStatus"])
		}
		same(t, statuses, list{"Pending", "Finished", "Pending"})
		same(t, c.leadAfter(24*time.Hour-time.Millisecond), list{unchanged, warning, unchanged})
		c.get("/a/p")
		same(t, c.leadAfter(time.Millisecond), list{unchanged, warning, unchanged, "Expiration"})
		c.refused("GetParameter", decrypted("/a/p"), "ParameterNotFound")

		event := c.Events(t, "ParameterPolicyAction")[3]
		same(t, list{event["eventSource"], event["recipientAccountId"], event["resources"].(list)[0].(obj)["ARN"], event["serviceEventDetails"]},
			list{"ssm.amazonaws.com", "111122223333", arnPrefix + "/a/p", obj{"parameterName": "/a/p", "parameterType": "String",
				"policyType": "Expiration", "policyContent": text(expiresAfter(48 * time.Hour))}})
	})
}

func TestOneWrongClockExpiresNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		c.put("p", "v", "Tier", "Advanced", "Policies", policies(expiresAfter(time.Hour)))
		majority := c.Now()
		c.Clocks = func() (time.Time, bool) { return majority, true }
		same(t, c.leadAfter(24*time.Hour), nil)
		c.get("p")
	})
}
