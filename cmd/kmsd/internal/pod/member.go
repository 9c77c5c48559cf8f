package pod

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server"
)

const (
	// reconcileInterval is how often the leader reads the marker and the StatefulSet.
	reconcileInterval = 2 * time.Second
	// goneAfter is how long a member must have been silent before it is removed.
	goneAfter = 3 * time.Second
	// eventRemove is the audit event for a member that is removed automatically.
	eventRemove = "RemovePodMember"
)

// A Member is the part of a pod that accompanies its running node.
type Member struct {
	pod      *Pod
	node     atomic.Pointer[server.Server] // nil until Run
	verifier *kube.Verifier
	refusals *rate.Limiter // limits the audit records of refused joins
	changes  sync.Mutex    // held while a pod is admitted or a member removed
	reach    reachGate
	leader   leaderWatch
	// secretErr is the last outcome of CheckSealSecret, or nil before the first.
	secretErr atomic.Pointer[error]
}

// Member returns the companion of the pod's node.
func (p *Pod) Member() *Member {
	return &Member{
		pod:      p,
		verifier: kube.NewVerifier(p.api, p.settings.ServiceAccount, audience),
		refusals: rate.NewLimiter(rate.Every(10*time.Second), 20),
	}
}

// Run keeps the cluster in line with Kubernetes, until ctx is done.
func (m *Member) Run(ctx context.Context, n *server.Server, log *slog.Logger) {
	m.node.Store(n)
	var failure string
	for sleep.For(ctx, reconcileInterval) {
		switch err := m.reconcile(ctx, n.Cluster()); {
		case err == nil || ctx.Err() != nil:
			failure = ""
		case err.Error() != failure:
			failure = err.Error()
			log.Warn("cannot reconcile the cluster with Kubernetes", "err", err)
		}
	}
}

// RemovedDirs returns cluster.Config.RemovedDirs.
func (m *Member) RemovedDirs() string { return m.pod.volume.removedDirs() }

func (m *Member) reconcile(ctx context.Context, c *cluster.Node) error {
	err := errors.Join(m.pod.dropContained(c), m.watchLeader(ctx, c))
	if !c.Status().Leads || c.Fenced() != nil {
		return err
	}
	return errors.Join(err, m.refreshMarker(ctx), m.scaleDown(ctx), m.announceLeader(ctx, c))
}

// refreshMarker keeps the marker's CAs current, and creates it again if it was deleted. The state is
// read after the marker, so a former leader cannot overwrite newer data.
func (m *Member) refreshMarker(ctx context.Context) error {
	p, c := m.pod, m.node.Load().Cluster()
	marker, markerErr := p.readMarker(ctx)
	view, viewErr := c.View(ctx)
	generation, err := p.volume.generation()
	if err := errors.Join(markerErr, viewErr, err); err != nil {
		return err
	}
	data, err := markerData(c.ClusterID(), generation, view.Authority())
	switch {
	case err != nil:
		return err
	case marker == nil:
		return p.api.CreateConfigMap(ctx, p.markerName(), data)
	case generationOf(marker) != generation:
		return p.foreignVolume()
	case marker.Data[keyPin] == data[keyPin] && marker.Data[keyAPICA] == data[keyAPICA]:
		return nil
	}
	return p.api.UpdateConfigMap(ctx, marker, data)
}

// scaleDown removes the members whose pods the StatefulSet no longer has.
func (m *Member) scaleDown(ctx context.Context) error {
	replicas, err := m.pod.api.Replicas(ctx, m.pod.set)
	if err != nil || replicas < minReplicas {
		return err
	}
	m.changes.Lock()
	defer m.changes.Unlock()
	for i := replicas; i < maxReplicas; i++ {
		if err := m.removeAt(ctx, i, "", "the StatefulSet was scaled down"); err != nil && !errors.Is(err, errStillRuns) {
			return err
		}
	}
	return nil
}

var errStillRuns = errors.New("the member at the pod's address still answers")

// removeAt removes the silent members, other than keep, that have a pod's address. The cluster
// refuses a removal that would endanger its quorum.
func (m *Member) removeAt(ctx context.Context, ordinal int, keep, reason string) error {
	members, err := m.node.Load().Cluster().Members(ctx)
	if err != nil {
		return err
	}
	for _, member := range members {
		if member.Address != m.pod.address(ordinal) || member.ID == keep {
			continue
		}
		if member.SilentFor < goneAfter {
			return errStillRuns
		}
		if err := m.remove(ctx, member, ordinal, reason); err != nil {
			return err
		}
	}
	return nil
}

func (m *Member) remove(ctx context.Context, member cluster.MemberStatus, ordinal int, reason string) error {
	n := m.node.Load()
	err := n.Cluster().RemovePeer(ctx, member.ID, false)
	if _, removed := n.Cluster().State().View().Removed(member.ID); !removed { // an error may follow the removal
		return err
	}
	var details audit.Params
	details.String("nodeId", member.ID)
	details.String("pod", m.pod.name(ordinal))
	details.String("reason", reason)
	return errors.Join(err, n.RecordEvent(context.WithoutCancel(ctx), eventRemove, details, nil))
}
