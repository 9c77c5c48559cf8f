package pod

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

const (
	// pathEmpty answers 204 while the pod's volume has no node.
	pathEmpty = "/empty"
	// healthTimeout bounds each part of a request to a health port.
	healthTimeout = 5 * time.Second
)

// HealthServer returns the server of the pod's health port, which runs from the start of the
// process.
func (m *Member) HealthServer() *http.Server {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", m.serveLive)
	mux.HandleFunc("GET /readyz", m.serveReady)
	mux.HandleFunc("GET "+pathEmpty, m.pod.serveEmpty)
	return &http.Server{Handler: mux, ReadTimeout: healthTimeout, WriteTimeout: healthTimeout, MaxHeaderBytes: 8 << 10}
}

// serveLive succeeds while the pod waits for its cluster, its seal or a quorum, because a restart
// brings none of them closer.
func (m *Member) serveLive(w http.ResponseWriter, r *http.Request) {
	if n := m.node.Load(); n != nil {
		n.APIHandler().ServeHTTP(w, r)
	}
}

// serveReady also requires the node to vote, and the other voters to have reached it. Otherwise a
// rolling update or an eviction could stop a voter that the quorum still needs.
func (m *Member) serveReady(w http.ResponseWriter, r *http.Request) {
	switch n := m.node.Load(); {
	case n == nil:
		http.Error(w, "the node has not started: see the pod's log", http.StatusServiceUnavailable)
	case n.Service().ServesStale() && m.leader.gone.Load():
		r.URL.RawQuery = "stale"
		n.APIHandler().ServeHTTP(w, r)
	case n.Cluster().IsNonVoter(): // no quorum depends on it
		n.APIHandler().ServeHTTP(w, r)
	case !votes(n.Cluster()):
		http.Error(w, "the node is not a voter yet", http.StatusServiceUnavailable)
	case n.Cluster().Ready() != nil: // the node has a more basic reason
		n.APIHandler().ServeHTTP(w, r)
	default:
		if err := m.reach.pass(r.Context(), n.Cluster().CheckReachable); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		n.APIHandler().ServeHTTP(w, r)
	}
}

// A reachGate holds a new pod back until a check has succeeded once. Later faults of other pods must
// not take this one out of service.
type reachGate struct {
	running sync.Mutex // anyone can call the health port, so only one check runs at a time
	passed  atomic.Bool
}

func (g *reachGate) pass(ctx context.Context, check func(context.Context) error) error {
	if g.passed.Load() {
		return nil
	}
	if !g.running.TryLock() {
		return errors.New("the node is checking its connections to the other voters")
	}
	defer g.running.Unlock()
	err := check(context.WithoutCancel(ctx)) // a canceled check would take all others for down
	if err == nil {
		g.passed.Store(true)
	}
	return err
}

func votes(c *cluster.Node) bool {
	return slices.ContainsFunc(c.KnownMembers(), func(m cluster.MemberStatus) bool {
		return m.ID == c.ID() && m.Role == cluster.RoleVoter
	})
}

func (p *Pod) serveEmpty(w http.ResponseWriter, _ *http.Request) {
	if p.volume.hasNode() {
		w.WriteHeader(http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// checkOthersEmpty succeeds only if every other pod says that it has no node. A pod that does not
// answer may have one.
func (p *Pod) checkOthersEmpty(ctx context.Context) error {
	replicas, err := p.api.Replicas(ctx, p.set)
	if err != nil {
		return err
	}
	for _, i := range p.others(replicas) {
		if err := p.checkEmpty(ctx, p.healthAddress(i)); err != nil {
			return fmt.Errorf("a cluster is created only after all other pods have reported an empty volume. %s: %w", p.name(i), err)
		}
	}
	return nil
}

func (p *Pod) checkEmpty(ctx context.Context, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+pathEmpty, nil)
	if err != nil {
		return err
	}
	response, err := p.peers.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusConflict:
		return errors.New("its volume has a node")
	}
	return fmt.Errorf("it answers with status %d", response.StatusCode)
}
