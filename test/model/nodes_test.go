package model_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

// nodes is a cluster of three whole nodes in virtual time. The request pipelines have a separate
// clock, so that years can pass for keys while certificates stay valid.
type nodes struct {
	*testcluster.Cluster
	t *testing.T
	// clock is the pipelines' time, in milliseconds since 1970. It only moves when the test advances
	// it, and is ahead of the nodes' clocks.
	clock atomic.Int64
	// paused pauses the leader's scheduled work.
	paused atomic.Bool
}

// startNodes must be called in a synctest bubble.
func startNodes(t *testing.T) *nodes {
	t.Helper()
	c := &nodes{t: t}
	c.clock.Store(time.Now().AddDate(1, 0, 0).UnixMilli())
	generateKey := testkit.CycleRSAKeys(3)
	c.Cluster = testcluster.Start(t, testcluster.Options{
		AdjustNode:     func(cfg *server.Config) { cfg.GenerateKey, cfg.Host.TrustDates = generateKey, true },
		AdjustPipeline: c.adjustPipeline,
	})
	return c
}

func (c *nodes) adjustPipeline(cfg *service.Config) {
	cfg.Cluster, cfg.Now = steppedCluster{cfg.Cluster.(*cluster.Node), c.now}, c.now
	for _, work := range cfg.Due {
		work.Find = c.unlessPaused(work.Find)
	}
}

func (c *nodes) now() time.Time { return time.UnixMilli(c.clock.Load()).UTC() }

// steppedCluster is a Raft member that reports the pipelines' time.
type steppedCluster struct {
	*cluster.Node
	now func() time.Time
}

// Passed returns the pipelines' time once the node knows its members' clocks.
func (c steppedCluster) Passed(ctx context.Context) (time.Time, bool) {
	_, ok := c.Node.Passed(ctx)
	return c.now(), ok
}

func (c *nodes) unlessPaused(find func(*fsm.View, int64, int) []*fsm.Key) func(*fsm.View, int64, int) []*fsm.Key {
	return func(v *fsm.View, at int64, limit int) []*fsm.Key {
		if c.paused.Load() {
			return nil
		}
		return find(v, at, limit)
	}
}

// call makes a call through a node and returns the answer, or the code and text of the
// refusal.
func (c *nodes) call(i int, op string, body obj) (answer obj, code, message string) {
	answer, refusal := c.Do(i, op, body)
	if refusal != nil {
		return nil, refusal.Code, refusal.Message
	}
	return answer, "", ""
}

// events returns the events without a request from all nodes' audit logs, by ID. The same event may
// be in two logs.
func (c *nodes) events() map[string]obj {
	out := map[string]obj{}
	for _, name := range []string{"RotateKey", "DeleteKey"} {
		for _, rec := range c.Events(name) {
			out[rec["eventID"].(string)] = rec
		}
	}
	return out
}
