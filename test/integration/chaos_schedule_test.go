//go:build netns

package integration_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// recoveryTimeout is how long all nodes may take to serve again after the faults are cleared.
	recoveryTimeout = time.Minute
	// quietEvery is how many faults come before a quiet phase, and quietTime is its length.
	quietEvery = 7
	quietTime  = 2 * time.Second
	// leaderShare is the fraction of faults that target the leader.
	leaderShare = 0.75
	// backToBack is the fraction of faults after which the cluster gets no time to recover.
	backToBack = 0.25
	// severeEvery is how many faults come before a severe one.
	severeEvery = 4
)

// injectFaults injects one fault after another until length has passed and the run is valid, or ctx
// is done.
func (c *chaos) injectFaults(ctx context.Context, length time.Duration) error {
	main, severe, beside := c.deck(c.faults), c.deck(c.severeFaults), c.deck(concurrentFaults)
	end := c.now() + length
	for n := 1; ctx.Err() == nil && (c.now() < end || !c.isValid()); n++ {
		victim := c.hosts[c.rand.IntN(len(c.hosts))]
		if leader := c.leader(); c.rand.Float64() < leaderShare && leader != nil {
			victim = leader
		}
		draw := main
		if n%severeEvery == 0 && len(c.severeFaults) > 0 {
			draw = severe
		}
		if outstanding := c.tally.outstanding(); c.now() >= end && len(outstanding) > 0 {
			draw = c.deck(outstanding)
		}
		first := newInjection(draw(), victim, c.rand.Uint64())
		second := newInjection(beside(), c.hosts[c.rand.IntN(len(c.hosts))], c.rand.Uint64())
		var both sync.WaitGroup
		var errs [2]error
		both.Go(func() { errs[0] = c.injectOne(ctx, first) })
		both.Go(func() { errs[1] = c.injectOne(ctx, second) })
		both.Wait()
		err := errors.Join(errs[:]...)
		isQuiet := n%quietEvery == 0
		if c.rand.Float64() >= backToBack || isQuiet {
			err = errors.Join(err, c.recover(ctx))
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
		if isQuiet {
			c.rest(ctx)
			for _, h := range c.hosts {
				if err := h.tidy(); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// deck returns a function that draws faults: each comes as often as the others.
func (c *chaos) deck(of []fault) func() fault {
	var left []int
	return func() fault {
		if len(left) == 0 {
			left = c.rand.Perm(len(of))
		}
		f := of[left[0]]
		left = left[1:]
		return f
	}
}

func (c *chaos) injectOne(ctx context.Context, b injection) error {
	began := c.now()
	effective, err := b.inject(c, ctx, b)
	c.t.Logf("%7.1f s  %-16s on %s for %4.1f s, effective: %t", began.Seconds(), b.name, b.victim.m.name, b.length.Seconds(), effective)
	if err != nil {
		return fmt.Errorf("%s: %w", b.name, err)
	}
	c.tally.injected(b.name, effective)
	return nil
}

// recover waits until all nodes serve.
func (c *chaos) recover(ctx context.Context) error { return c.recoverWithout(ctx, nil) }

// recoverWithout is like recover, but does not wait for the node gone.
func (c *chaos) recoverWithout(ctx context.Context, gone *host) error {
	limited, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	for !c.isHealthy(gone) {
		if !wait(limited, time.After(pollInterval)) {
			if ctx.Err() == nil {
				return fmt.Errorf("not all nodes serve %v after the last fault (nor count on one that is gone: %t)\n%s", recoveryTimeout, gone != nil, c.describe())
			}
			return ctx.Err()
		}
	}
	return nil
}

// describe returns the nodes' status and their last log lines.
func (c *chaos) describe() string {
	var b strings.Builder
	for i, m := range c.measure() {
		h := c.hosts[i]
		fmt.Fprintf(&b, "%s: ready %v, leader %v, term %v; it said last:\n%s\n", h.m.name,
			m["kmsd_cluster_ready"], m["kmsd_cluster_leader"], m["kmsd_cluster_term"], h.process().Tail())
	}
	return b.String()
}

// isHealthy reports whether there is one leader and all nodes except gone are serving.
func (c *chaos) isHealthy(gone *host) bool {
	leads := 0.0
	for i, m := range c.measure() {
		if c.hosts[i] == gone {
			continue
		}
		if m["kmsd_cluster_ready"] != 1 {
			return false
		}
		leads += m["kmsd_cluster_leader"]
	}
	return leads == 1
}

// measure returns the metrics of all nodes. They are empty for a node that does not respond.
func (c *chaos) measure() []metrics {
	out := make([]metrics, len(c.hosts))
	var all sync.WaitGroup
	for i, h := range c.hosts {
		all.Go(func() { out[i] = h.measure() })
	}
	all.Wait()
	return out
}

// leader returns the node that claims to be the leader of the latest term, or nil.
func (c *chaos) leader() (leader *host) {
	term := 0.0
	for i, m := range c.measure() {
		if m["kmsd_cluster_leader"] == 1 && m["kmsd_cluster_term"] > term {
			leader, term = c.hosts[i], m["kmsd_cluster_term"]
		}
	}
	return leader
}

// rest runs the cluster without faults for a while, and counts how the followers prove that their
// state is fresh.
func (c *chaos) rest(ctx context.Context) {
	before := c.measure()
	wait(ctx, time.After(quietTime))
	after := c.measure()
	const views = "kmsd_cluster_views_total{"
	for i, m := range after {
		if m["kmsd_cluster_leader"] == 1 || before[i]["kmsd_cluster_leader"] == 1 {
			continue
		}
		for name, n := range m {
			if strings.HasPrefix(name, views) {
				c.tally.viewed(strings.Contains(name, `"lease"`), n-before[i][name])
			}
		}
	}
}

// isValid reports whether the run is already valid.
func (c *chaos) isValid() bool {
	c.tally.led(c.leaderChanges())
	return c.tally.isValid()
}

var leads = regexp.MustCompile(`msg="this node is now the leader" node=\S+ term=(\d+)`)

// leaderChanges counts the terms whose leader differs from the previous term's.
func (c *chaos) leaderChanges() (n int) {
	led := map[int]int{}
	for i, h := range c.hosts {
		h.mu.Lock()
		for _, p := range h.runs {
			for _, m := range leads.FindAllStringSubmatch(p.Stderr.String(), -1) {
				term, _ := strconv.Atoi(m[1]) // digits
				led[term] = i
			}
		}
		h.mu.Unlock()
	}
	last := -1
	for _, term := range slices.Sorted(maps.Keys(led)) {
		if last >= 0 && led[term] != last {
			n++
		}
		last = led[term]
	}
	return n
}
