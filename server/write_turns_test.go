package server_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestFloodOfWritesWaitsBeforeItReachesTheLeader(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		const flood, firstLimit = 140, 128
		lead := c.Leader()
		tenant, refusal := c.DoIn(lead, testkit.Root, admin.ServiceName, "CreateAccount", obj{})
		if refusal != nil {
			t.Fatal(refusal)
		}
		other := testkit.Caller{AccessKey: tenant["accessKeyId"].(string), Region: testkit.Region}
		var reached atomic.Int64
		proceed := make(chan struct{})
		c.Nodes[lead].BeforeAudit(func(r *audit.Record) error {
			if r.EventName == "CreateKey" {
				reached.Add(1)
				<-proceed
			}
			return nil
		})
		var clients sync.WaitGroup
		for range flood {
			clients.Go(func() {
				if err := c.Try(lead, "CreateKey", obj{}); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Sleep(time.Second)
		if _, refusal := c.DoIn(lead, other, "ssm", "PutParameter", obj{"Name": "p", "Value": "x", "Type": "String"}); refusal != nil {
			t.Errorf("another caller's write: %v", refusal)
		}
		if n := reached.Load(); n != firstLimit {
			t.Errorf("%d writes of the flood were committed, want %d", n, firstLimit)
		}
		close(proceed)
		clients.Wait()
		if n := reached.Load(); n != flood {
			t.Errorf("%d writes were committed in the end, want %d", n, flood)
		}
	})
}
