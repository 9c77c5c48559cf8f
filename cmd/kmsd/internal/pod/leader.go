package pod

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
)

// A Service has no backup endpoints, so a stale pod must be ready only if no pod is current. It cannot
// ask them, being cut off. While a member is silent, the leader therefore keeps changing a ConfigMap.
const (
	keyRenewed = "renewed"
	// leaderTimeout is how long after such a change the leader counts as alive.
	leaderTimeout = 4 * reconcileInterval
)

func (p *Pod) leaderName() string { return p.set + "-leader" }

// announceLeader runs on the leader.
func (m *Member) announceLeader(ctx context.Context, c *cluster.Node) error {
	members, err := c.Members(ctx)
	if !slices.ContainsFunc(members, func(s cluster.MemberStatus) bool { return s.SilentFor >= goneAfter }) {
		return err
	}
	p, data := m.pod, map[string]string{keyRenewed: time.Now().UTC().Format(time.RFC3339Nano)}
	err = p.api.UpdateConfigMap(ctx, &kube.ConfigMap{Metadata: kube.Metadata{Name: p.leaderName()}}, data)
	if errors.Is(err, kube.ErrNotFound) {
		return p.api.CreateConfigMap(ctx, p.leaderName(), data)
	}
	return err
}

// A leaderWatch notices changes of that ConfigMap. It compares no clocks.
type leaderWatch struct {
	last    *string // the value at the previous look during this outage
	changed atomic.Pointer[time.Time]
}

func (w *leaderWatch) isAlive() bool {
	at := w.changed.Load()
	return at != nil && time.Since(*at) < leaderTimeout
}

func (w *leaderWatch) see(value string) {
	if w.last != nil && *w.last != value {
		w.changed.Store(new(time.Now()))
	}
	w.last = &value
}

// watchLeader reads the ConfigMap while the node knows no leader.
func (m *Member) watchLeader(ctx context.Context, c *cluster.Node) error {
	if c.Status().LeaderID != "" {
		m.leader.last = nil
		return nil
	}
	switch announcement, err := m.pod.api.ConfigMap(ctx, m.pod.leaderName()); {
	case errors.Is(err, kube.ErrNotFound):
		m.leader.see("")
	case err != nil:
		return err
	default:
		m.leader.see(announcement.Data[keyRenewed])
	}
	return nil
}
