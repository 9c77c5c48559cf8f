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
// ask them, being cut off. While there may be such a pod, the leader therefore keeps changing a ConfigMap.
const (
	keyRenewed = "renewed"
	// leaderTimeout is how long after such a change the leader counts as alive.
	leaderTimeout = 4 * reconcileInterval
)

func (p *Pod) leaderName() string { return p.set + "-leader" }

// announceLeader runs on the leader.
func (m *Member) announceLeader(ctx context.Context, c *cluster.Node) error {
	members, err := c.Members(ctx)
	config := c.State().View().Config()
	enabled := config.StaleReads > 0 || config.FormerStaleUntil > time.Now().UnixMilli() // also on removed members
	if !enabled && !slices.ContainsFunc(members, func(s cluster.MemberStatus) bool { return s.SilentFor >= goneAfter }) {
		return err
	}
	p, data := m.pod, map[string]string{keyRenewed: time.Now().UTC().Format(time.RFC3339Nano)}
	err = p.api.UpdateConfigMap(ctx, &kube.ConfigMap{Metadata: kube.Metadata{Name: p.leaderName()}}, data)
	if errors.Is(err, kube.ErrNotFound) {
		return p.api.CreateConfigMap(ctx, p.leaderName(), data)
	}
	return err
}

// A leaderWatch notices when that ConfigMap no longer changes. It compares no clocks.
type leaderWatch struct {
	last  string
	since time.Time // when last was first read during this outage, or zero
	gone  atomic.Bool
}

func (w *leaderWatch) see(value string) {
	if w.since.IsZero() || w.last != value {
		w.last, w.since = value, time.Now()
	}
	w.gone.Store(time.Since(w.since) >= leaderTimeout)
}

// watchLeader reads the ConfigMap while the node knows no leader. An error leaves the verdict as it is.
func (m *Member) watchLeader(ctx context.Context, c *cluster.Node) error {
	if c.Status().LeaderID != "" {
		m.leader.since = time.Time{}
		m.leader.gone.Store(false)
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
