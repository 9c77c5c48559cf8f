package cluster_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

// messages collects the nodes' log messages.
type messages struct {
	slog.Handler
	mu   *sync.Mutex
	text *[]string // guarded by mu
}

func newMessages(t *testing.T) messages {
	return messages{testLog(t, 0).Handler(), new(sync.Mutex), new([]string)}
}

func (m messages) Enabled(context.Context, slog.Level) bool { return true }

func (m messages) Handle(ctx context.Context, r slog.Record) error {
	m.mu.Lock()
	*m.text = append(*m.text, r.Message)
	m.mu.Unlock()
	return m.Handler.Handle(ctx, r)
}

func (m messages) WithAttrs(a []slog.Attr) slog.Handler {
	m.Handler = m.Handler.WithAttrs(a)
	return m
}

func (m messages) has(text string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(*m.text, func(s string) bool { return strings.Contains(s, text) })
}

const stopsAsLeader = "this node is stopping while it is still the leader"

// TestLeadershipGoesToAReachableVoter checks that a stopping leader tries another voter if the first one
// has failed unnoticed.
func TestLeadershipGoesToAReachableVoter(t *testing.T) {
	simulate(t, func(t *testing.T) {
		said := newMessages(t)
		c := newCluster(t, 5, func(_ int, cfg *cluster.Config) { cfg.Logger = slog.New(said) })
		c.ready()
		c.forward(0)
		lead := c.leader()
		successors := c.followers()
		slices.SortFunc(successors, func(a, b int) int { return strings.Compare(c.founded.NodeIDs[a], c.founded.NodeIDs[b]) })
		c.isolate(successors[0], true)
		c.stop(lead)
		if said.has(stopsAsLeader) {
			t.Error("the leadership was not transferred")
		}
		until(t, "another voter leads", func() bool {
			return slices.ContainsFunc(successors[1:], func(i int) bool { return c.nodes[i].Status().Leads })
		})
		c.isolate(successors[0], false)
		c.start(lead)
		c.ready()
		c.wantEqual()
	})
}

// TestLastOneStops checks that a leader does not look for a successor if all other members have
// already stopped.
func TestLastOneStops(t *testing.T) {
	simulate(t, func(t *testing.T) {
		said := newMessages(t)
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.Logger = slog.New(said) })
		c.ready()
		lead := c.leader()
		var stopping sync.WaitGroup
		for _, i := range c.followers() {
			stopping.Go(func() { c.stop(i) })
		}
		stopping.Wait()
		began := c.nodes[lead].Now()
		n := c.nodes[lead]
		c.stop(lead)
		if took := n.Now() - began; took > 5*time.Second {
			t.Errorf("stopping took %v", took)
		}
		if said.has("transferring leadership") {
			t.Error("it tried to transfer leadership")
		}
	})
}
