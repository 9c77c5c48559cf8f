package server

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/httpapi"
)

func (n *Server) servesStale() bool { return n.service.ServesStale() && n.auditDisk.check() == nil }

// cannotServe implements httpapi.Config.CannotServe.
func (n *Server) cannotServe() bool {
	return n.service.Records() != nil || n.auditDisk.check() != nil || n.cluster.CannotServe()
}

// apiBackend adds to /readyz what the pipeline does not know.
type apiBackend struct {
	httpapi.Backend
	n *Server
}

func (b apiBackend) Ready(ctx context.Context) error {
	err := cmp.Or(b.Backend.Ready(ctx), b.n.auditDisk.check())
	if err == nil && b.n.cfg.Starting != nil {
		return b.n.cfg.Starting()
	}
	return err
}

// ServesStale decides /readyz?stale.
func (b apiBackend) ServesStale() bool { return b.n.servesStale() }
