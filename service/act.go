package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// actTimeout limits an Act handler; Config.Drain is added to it. A leaving member drains its
	// connections, transfers leadership and waits for leases. The response must reach the client
	// before its connection's write deadline.
	actTimeout = 40 * time.Second
	// actRecordTimeout limits the time to write an Act's audit record.
	actRecordTimeout = 5 * time.Second
)

// runAct runs an Act handler, which may take a long time.
func (s *Service) runAct(ctx context.Context, r *Request, in any) (output, error) {
	ctx, cancel := context.WithTimeout(ctx, actTimeout+s.drain)
	defer cancel()
	out, err := r.op.read(ctx, r, in)
	if err != nil {
		r.Record.ResponseElements, r.Record.Additional = audit.Params{}, audit.Params{}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("%w: %w", awstypes.ErrOutcomeUnknown, err)
	}
	return out, err
}

// recordAct writes the audit record of an Act that returned err, and returns the error for the
// client. If the Act succeeded but the record could not be written, the outcome is reported as
// unknown.
func (s *Service) recordAct(ctx context.Context, r *Request, err error) error {
	if err != nil {
		r.Record.Err = s.clientError(r.Call, err)
	}
	recording, cancel := context.WithTimeout(ctx, actRecordTimeout)
	defer cancel()
	appendErr := s.auditLog.Append(recording, &r.Record)
	if appendErr == nil && r.View != nil { // a node without fresh state does not know the accounts
		appendErr = s.notify(recording, r.View, &r.Record)
	}
	switch {
	case appendErr == nil && err == nil:
		return nil
	case appendErr == nil:
		return r.Record.Err
	case err == nil:
		err = awstypes.ErrOutcomeUnknown
	}
	return s.auditFailure(ctx, r, err, appendErr)
}
