package server_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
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

// A node without its copies is like a replacement: it has to fetch a removed member's log from the others.
func TestCallersAreIncompleteUntilAFormerMembersLogArrives(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		key := c.NewKey(0)
		c.Must(2, "Encrypt", testkit.JSON{"KeyId": key, "Plaintext": "eA=="})
		time.Sleep(2 * time.Second)
		dead := c.Nodes[2].ID()
		c.StopAbruptly(2)
		time.Sleep(10 * time.Second)
		if _, refusal := c.DoIn(0, testkit.Root, "kmsd", "RemoveMember", testkit.JSON{"memberId": dead}); refusal != nil {
			t.Fatal(refusal)
		}
		c.Stop(1)
		for _, dir := range []string{"/nodes/" + dead, "/index/" + dead} {
			if err := os.RemoveAll(c.Nodes[1].AuditDir + dir); err != nil {
				t.Fatal(err)
			}
		}
		c.Start(1)
		c.Ready()
		for _, wantComplete := range []bool{false, true} {
			out, refusal := c.DoIn(1, testkit.Root, "kmsd", "GetKeyActivity", testkit.JSON{"keyId": key})
			hasCall := strings.Contains(fmt.Sprint(out["callers"]), "Encrypt")
			if refusal != nil || hasCall != wantComplete || (out["incomplete"] == nil) != wantComplete {
				t.Errorf("got %v, %v, want a list that is complete: %t", out, refusal, wantComplete)
			}
			time.Sleep(time.Minute)
		}
	})
}
