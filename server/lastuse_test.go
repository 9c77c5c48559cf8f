package server_test

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// shows reports whether a node shows the request as the key's last use.
func (c *testCluster) shows(i int, key, request string) bool {
	c.t.Helper()
	out, err := c.client(i).GetKeyLastUsage(c.t.Context(), &awskms.GetKeyLastUsageInput{KeyId: &key})
	if err != nil || aws.ToString(out.KeyId) != key || out.KeyLastUsage == nil || out.KeyLastUsage.KmsRequestId == nil {
		return false
	}
	last := out.KeyLastUsage
	return *last.KmsRequestId == request && last.Operation == types.KeyLastUsageTrackingOperationEncrypt && last.CloudTrailEventId != nil && last.Timestamp != nil
}

// A use is visible immediately on the node that served it, and on all nodes after one reporting
// interval, whichever node is the leader.
func TestLastUsageReachesEveryNode(t *testing.T) {
	t.Parallel()
	runReporting(t, 100*time.Millisecond, func(t *testing.T, c *testCluster) {
		key, idle := c.NewKey(0), c.NewKey(1)
		useOnEachNode := func() {
			for _, i := range c.Running() {
				request := c.encrypt(i, key)
				for _, j := range c.Running() {
					c.Until("the use on every node", func() bool { return c.shows(j, key, request) })
				}
			}
		}
		useOnEachNode()
		c.Stop(c.Leader())
		useOnEachNode()
		for _, i := range c.Running() {
			out, err := c.client(i).GetKeyLastUsage(t.Context(), &awskms.GetKeyLastUsageInput{KeyId: &idle})
			check(t, err)
			if last := out.KeyLastUsage; last == nil || last.Operation != "" || last.Timestamp != nil {
				t.Errorf("an unused key shows %+v", last)
			}
		}
	})
}

// The reporting interval never elapses here. A follower hands its last uses to the leader when it
// stops, and a leader writes all of them to the state when it stops.
func TestLastUsageIsHandedOver(t *testing.T) {
	t.Parallel()
	runReporting(t, time.Hour, func(t *testing.T, c *testCluster) {
		leader := c.Leader()
		follower, observer := (leader+1)%3, (leader+2)%3
		keys := []string{c.NewKey(leader), c.NewKey(leader)}
		requests := []string{c.encrypt(follower, keys[0]), c.encrypt(leader, keys[1])}
		c.Until("the use where it happened", func() bool { return c.shows(follower, keys[0], requests[0]) })
		for _, i := range []int{leader, observer} {
			if c.shows(i, keys[0], requests[0]) {
				t.Error("the use is visible elsewhere before a report: this test proves nothing")
			}
		}
		c.Nodes[follower].Service.Flush(t.Context())
		c.Until("the use on the leader", func() bool { return c.shows(leader, keys[0], requests[0]) })
		c.Stop(leader)
		for n, key := range keys {
			c.Until("the uses that were handed over", func() bool { return c.shows(observer, key, requests[n]) })
		}
	})
}

// A node hands over its last uses before it leaves the cluster.
func TestLastUsageOfALeaver(t *testing.T) {
	t.Parallel()
	runReporting(t, time.Hour, func(t *testing.T, c *testCluster) {
		leader := c.Leader()
		leaver := (leader + 1) % 3
		key := c.NewKey(leaver)
		request := c.encrypt(leaver, key)
		check(t, c.Nodes[leaver].Server.AdminBackend().Leave(t.Context(), false))
		c.Until("the use on a remaining node", func() bool { return c.shows(leader, key, request) })
	})
}
