package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/wire/xks"
)

// xksTLSConfig returns the TLS configuration of the XKS listener, or nil if there is no such
// listener.
func (n *Server) xksTLSConfig() (*tls.Config, error) {
	cfg := &n.cfg.XKS
	if n.cfg.XKSListener == nil {
		return nil, nil
	}
	source := n.apiCerts
	if cfg.Cert != "" {
		var err error
		// No metrics are registered, because they would collide with those of the API certificate.
		if n.xksCerts, err = apitls.FromFiles(apitls.Config{Logger: n.cfg.Log.With("for", "xks.cert"), Now: n.cfg.now}, cfg.Cert, cfg.Key); err != nil {
			return nil, fmt.Errorf("loading xks.cert and xks.key: %w", err)
		}
		source = n.xksCerts
	}
	return cfg.ServerTLS(source)
}

// healthQueryTimeout is how long a health check from AWS KMS waits for unresponsive members. The rest of
// AWS KMS's timeout is left for the response.
const healthQueryTimeout = 80 * time.Millisecond

// xksFleet describes the members for AWS KMS, this node first. A member that does not respond in time,
// or reports that it is not ready, is listed as unavailable.
func (n *Server) xksFleet(ctx context.Context) []xks.Manager {
	ctx, cancel := context.WithTimeout(ctx, healthQueryTimeout)
	defer cancel()
	reports := n.cluster.Reports(ctx)
	out := []xks.Manager{{ID: n.cluster.ID(), Model: "kmsd " + version.Current().Version, Health: xks.HealthActive}}
	for _, other := range n.cluster.KnownMembers() {
		if other.ID == n.cluster.ID() || other.Role == cluster.RoleAdmitted {
			continue
		}
		report, responded := reports[other.ID]
		manager := xks.Manager{ID: other.ID, Model: "kmsd " + cmp.Or(report.Release, "unknown"), Health: xks.HealthUnavailable}
		if responded && len(report.NotReady) == 0 {
			manager.Health = xks.HealthActive
		}
		out = append(out, manager)
	}
	return out
}
