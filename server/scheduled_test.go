package server_test

import (
	"errors"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

const day = 24 * time.Hour

// awaitScheduler returns once the leader has run its scheduled tasks at least once more. It waits for a
// requested rotation to complete, because deletions run before rotations.
func awaitScheduler(c *testcluster.Cluster) {
	lead := c.Leader()
	probe := c.NewKey(lead)
	requestRotation(c, probe)
	c.Until("the probe is rotated", func() bool { return rotations(c, c.Leader(), probe) == 1 })
}

// requestRotation starts an on-demand rotation without completing it, as when the leader fails during
// the call.
func requestRotation(c *testcluster.Cluster, id string) {
	c.Apply(fsm.RotateKeyOnDemand{Account: testkit.Account, Region: testkit.Region, KeyID: id})
}

// rotations counts a key's rotations by a node's state.
func rotations(c *testcluster.Cluster, i int, id string) int {
	list, _ := c.View(i).Materials(id, 0, 1000)
	return len(list) - 1
}

// eventIDs returns the distinct IDs of the events with the given name, by key ID.
func eventIDs(c *testcluster.Cluster, name string) map[string]map[string]bool {
	out := map[string]map[string]bool{}
	for _, rec := range c.Events(name) {
		key := rec["serviceEventDetails"].(obj)["keyId"].(string)
		if out[key] == nil {
			out[key] = map[string]bool{}
		}
		out[key][rec["eventID"].(string)] = true
	}
	return out
}

func stateOf(c *testcluster.Cluster, i int, id string) awstypes.KeyState {
	k, ok := c.View(i).Key(testkit.Region, id)
	if !ok {
		return ""
	}
	return k.State
}

// One wrong clock, a follower's or the leader's, does not make a deletion happen early. When all
// clocks agree, the key is deleted an hour after its date, once and on every node.
func TestClocksAndDeletion(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		id := c.NewKey(0)
		c.Must(1, "ScheduleKeyDeletion", obj{"KeyId": id, "PendingWindowInDays": 7})
		pending := func(when string) {
			t.Helper()
			for range 3 {
				awaitScheduler(c)
			}
			if got := stateOf(c, c.Leader(), id); got != awstypes.PendingDeletion {
				t.Fatalf("%s the key is %q", when, got)
			}
		}
		pending("before its date")

		follower := (c.Leader() + 1) % 3
		c.Nodes[follower].Clock.SetSkew(365 * day)
		c.Until("the wrong clock is known", func() bool { return c.Nodes[follower].Ready() != nil })
		pending("with a member's clock a year ahead")
		c.Nodes[follower].Clock.SetSkew(0)
		c.Ready()

		lead := c.Leader()
		c.Nodes[lead].Clock.SetSkew(365 * day)
		c.Until("another node leads", func() bool { return c.Nodes[lead].Ready() != nil && c.Leader() != lead })
		pending("with the old leader's clock a year ahead")
		c.Nodes[lead].Clock.SetSkew(0)
		c.Ready()

		elapse(t, c, 7*day+30*time.Minute)
		pending("half an hour after its date")
		elapse(t, c, 31*time.Minute)
		for i := range c.Nodes {
			c.Until("the key is gone", func() bool { return stateOf(c, i, id) == "" })
		}
		c.Until("the deletion is recorded", func() bool { return len(eventIDs(c, "DeleteKey")[id]) > 0 })
		awaitScheduler(c)
		if n := len(c.Events("DeleteKey")); n != 1 {
			t.Errorf("%d records of the deletion, want 1", n)
		}
	})
}

// A cancellation at the last moment counts on every node.
func TestCancelledAtTheDate(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		id := c.NewKey(0)
		c.Must(1, "ScheduleKeyDeletion", obj{"KeyId": id, "PendingWindowInDays": 7})
		elapse(t, c, 7*day+59*time.Minute)
		c.Must(2, "CancelKeyDeletion", obj{"KeyId": id})
		elapse(t, c, 365*day)
		awaitScheduler(c)
		for i := range c.Nodes {
			if got := stateOf(c, i, id); got != awstypes.Disabled {
				t.Errorf("node %d: the key is %q", i, got)
			}
		}
		if n := len(c.Events("DeleteKey")); n != 0 {
			t.Errorf("%d records of deletions", n)
		}
	})
}

// Two years on three nodes, with a change of leader in between.
func TestRotationsOfACluster(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		id := c.NewKey(0)
		c.Must(1, "EnableKeyRotation", obj{"KeyId": id, "RotationPeriodInDays": 90})
		first, _ := c.View(c.Leader()).Key(testkit.Region, id)
		for n := 1; n <= 8; n++ {
			elapse(t, c, 90*day)
			if n == 4 {
				lead := c.Leader()
				c.StopAbruptly(lead)
				c.Start(lead)
			}
			c.Until("the key is rotated", func() bool { return rotations(c, c.Leader(), id) == n })
			k, _ := c.View(c.Leader()).Key(testkit.Region, id)
			if want := first.NextRotation + int64(n)*(90*day).Milliseconds(); k.NextRotation != want {
				t.Fatalf("after rotation %d the next is due at %d, want %d", n, k.NextRotation, want)
			}
		}
		awaitScheduler(c)
		if n := rotations(c, c.Leader(), id); n != 8 {
			t.Errorf("%d rotations, want 8", n)
		}
		c.Until("all rotations are recorded", func() bool { return len(eventIDs(c, "RotateKey")[id]) == 8 })
	})
}

// The leader stops between the command and its audit record. There is one rotation, and the next
// leader records it under the event ID that the command carries.
func TestLeaderStopsBeforeTheRecord(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		id := c.NewKey(0)
		lead := c.Leader()
		reached := make(chan string, 100)
		c.Nodes[lead].BeforeAudit(func(r *audit.Record) error {
			if r.EventName != "RotateKey" {
				return nil
			}
			reached <- r.EventID
			return errors.New("the node fails here")
		})
		requestRotation(c, id)
		var eventID string
		select {
		case eventID = <-reached:
		case <-time.After(testkit.Timeout):
			t.Fatal("nothing was recorded")
		}
		c.StopAbruptly(lead)
		c.Until("the rotation is recorded", func() bool { return len(c.Events("RotateKey")) > 0 })
		c.Nodes[lead].BeforeAudit(nil)
		c.Start(lead)
		c.Ready()
		if ids := eventIDs(c, "RotateKey")[id]; len(ids) != 1 || !ids[eventID] {
			t.Errorf("recorded as %v, want %s", ids, eventID)
		}
		for i := range c.Nodes {
			if n := rotations(c, i, id); n != 1 {
				t.Errorf("node %d: %d rotations", i, n)
			}
		}
	})
}

// Leaders come and go while many keys are rotated: each key is rotated once, under one
// event id.
func TestLeadersChangeDuringRotations(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		var ids []string
		for range 60 {
			ids = append(ids, c.NewKey(0))
			c.Must(0, "EnableKeyRotation", obj{"KeyId": ids[len(ids)-1], "RotationPeriodInDays": 90})
		}
		for _, n := range c.Nodes {
			n.BeforeAudit(slowDisk)
		}
		elapse(t, c, 90*day+time.Hour)
		for done := 10; done <= 30; done += 10 {
			c.Until("some keys are rotated", func() bool { return rotated(c.View(c.Leader()), ids) >= done })
			lead := c.Leader()
			if rotated(c.View(lead), ids) == len(ids) {
				t.Fatal("all keys were rotated before the leader changed")
			}
			c.StopAbruptly(lead)
			c.Start(lead)
		}
		c.Until("all keys are rotated", func() bool { return rotated(c.View(c.Leader()), ids) == len(ids) })
		c.Until("all rotations are recorded", func() bool { return len(eventIDs(c, "RotateKey")) == len(ids) })
		awaitScheduler(c)
		events := eventIDs(c, "RotateKey")
		for _, id := range ids {
			if n := rotations(c, c.Leader(), id); n != 1 || len(events[id]) != 1 {
				t.Errorf("a key was rotated %d times, under %d event IDs", n, len(events[id]))
			}
		}
	})
}

// slowDisk delays each audit record, so that a batch of scheduled tasks takes long enough to be
// interrupted.
func slowDisk(*audit.Record) error {
	time.Sleep(20 * time.Millisecond)
	return nil
}

// rotated counts the keys that have more than their first material.
func rotated(v *fsm.View, ids []string) (n int) {
	for _, id := range ids {
		if list, _ := v.Materials(id, 1, 1); len(list) > 0 {
			n++
		}
	}
	return n
}

// A single node runs scheduled tasks only after it has been up for ten minutes, except for those
// that were explicitly requested.
func TestSingleNodeDelaysScheduledTasks(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{Size: 1}, func(t *testing.T, c *testcluster.Cluster) {
		id := c.NewKey(0)
		c.Must(0, "EnableKeyRotation", obj{"KeyId": id, "RotationPeriodInDays": 90})
		elapse(t, c, 91*day)
		for range 3 {
			awaitScheduler(c)
		}
		if n := rotations(c, 0, id); n != 0 {
			t.Errorf("%d rotations by a clock that nobody has set yet", n)
		}
		c.Nodes[0].Clock.AddUptime(10 * time.Minute)
		c.Until("the key is rotated", func() bool { return rotations(c, 0, id) == 1 })
	})
}
