package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kmsd/kmsd/httpapi"
)

// A node is not ready while its audit records have waited this long for the disk, because every call waits
// with them. Where each record is synced, a slow disk needs longer.
const (
	auditBlockedLimit     = 750 * time.Millisecond
	auditBlockedLimitSync = 2 * time.Second
)

var errAuditBlocked = errors.New("the audit log's disk does not respond")

// checkAuditDisk notices a stalled disk long before the audit log counts as failed.
func (n *Node) checkAuditDisk() error {
	limit := auditBlockedLimit
	if n.cfg.AuditSync {
		limit = auditBlockedLimitSync
	}
	if n.cfg.auditBlocked() >= limit {
		return errAuditBlocked
	}
	return nil
}

func (n *Node) servesStale() bool { return n.service.ServesStale() && n.checkAuditDisk() == nil }

// cannotServe implements httpapi.Config.CannotServe.
func (n *Node) cannotServe() bool {
	return n.service.Records() != nil || n.checkAuditDisk() != nil || n.cluster.CannotServe()
}

// apiBackend adds to /readyz what the pipeline does not know.
type apiBackend struct {
	httpapi.Backend
	n *Node
}

func (b apiBackend) Ready(ctx context.Context) error {
	err := cmp.Or(b.Backend.Ready(ctx), b.n.checkAuditDisk())
	if err == nil && b.n.cfg.Starting != nil {
		return b.n.cfg.Starting()
	}
	return err
}

// ServesStale decides /readyz?stale.
func (b apiBackend) ServesStale() bool { return b.n.servesStale() }
