package node_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/test/testcluster"
	"github.com/kmsd/kmsd/internal/test/testkit"
)

// A node's first event is found on all nodes within a second, in a new cluster and after a restart.
func TestFirstEventsAreFoundWithinASecond(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		for round := range 8 {
			i := round % len(c.Nodes)
			if round > 0 {
				c.StopAbruptly(i)
				time.Sleep(time.Duration(round-1) * 370 * time.Millisecond)
				c.Start(i)
				c.Ready()
			}
			c.Must(i, "ListAliases", testkit.JSON{})
			time.Sleep(time.Second)
			for j := range c.Nodes {
				out, refusal := c.DoIn(j, testkit.Root, "cloudtrail", "LookupEvents", testkit.JSON{
					"LookupAttributes": []testkit.JSON{{"AttributeKey": "EventName", "AttributeValue": "ListAliases"}},
				})
				if events, _ := out["Events"].([]any); refusal != nil || len(events) != round+1 {
					t.Fatalf("round %d: node %d finds %d of %d events: %v", round, j, len(events), round+1, refusal)
				}
			}
		}
	})
}
