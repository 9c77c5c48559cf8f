package server

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// RecordEvent writes a service event to the operator account's audit log. refusal is nil for
// success.
func (n *Server) RecordEvent(ctx context.Context, name string, details audit.Params, refusal *awstypes.Error) error {
	r := n.auditEvent()
	if r == nil {
		return errors.New("the node has not yet verified its clock against the cluster")
	}
	r.EventName, r.EventSource, r.ServiceEvent = name, audit.SourceAdmin, true
	r.Details, r.Err = details, refusal
	return n.auditLog.Append(ctx, r)
}
