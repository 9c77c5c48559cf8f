package service

import (
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// recordedRegion returns the Region for a call's audit record. Only KMS rejects Regions that are
// not served. The other services accept any name from a signature or a Host header, and nobody
// would look for events there.
func recordedRegion(c *Call, view *fsm.View) string {
	if view != nil && !view.Serves(c.Region) {
		return audit.GlobalRegion
	}
	return c.Region
}

// readOnly returns the readOnly field of the operation's audit records. CloudTrail counts two STS
// operations as writes although they store nothing.
func (r *Operation) readOnly() bool {
	return !r.Write && !r.isAct && r.Name != "GetSessionToken" && r.Name != "GetFederationToken"
}

// skipsAudit reports whether the call gets no audit record. That applies to local status queries,
// so that a node that cannot write records still reports its status. It also applies to
// unauthenticated callers, who could otherwise fill the audit log.
func (r *Request) skipsAudit() bool {
	return r.op.Quiet && r.Principal.Type == awstypes.PrincipalLocalOperator || r.unidentified()
}

// recordRead writes the audit record of a read. A local operator is served even if that fails,
// because operations such as a backup are needed most when the node is in trouble.
func (s *Service) recordRead(ctx context.Context, r *Request) error {
	if r.skipsAudit() || (r.Unadmitted && s.suppress(r)) {
		return nil
	}
	r.addAuditCopies()
	if !r.op.Local || r.Principal.Type != awstypes.PrincipalLocalOperator {
		if err := s.auditLog.Append(ctx, &r.Record); err != nil {
			return s.auditFailure(ctx, r, nil, err)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, localTimeout) // the disk may hang
	defer cancel()
	if err := s.auditLog.Append(ctx, &r.Record); err != nil {
		s.log.Warn("a call of the local operator was served without an audit record", "operation", r.Operation, "requestID", r.RequestID, "error", err)
	}
	return nil
}

// addAuditCopies adds copies of the audit record for other accounts: the owners of the keys, and
// the operator account if the caller is a service. It is idempotent. Package audit decides whether
// the copies are written, and omits them for a call that was denied.
func (r *Request) addAuditCopies() {
	for i := range r.Record.Resources {
		r.addAuditCopy(r.Record.Resources[i].Account)
	}
	if r.Principal.IsService() {
		r.addAuditCopy(r.Principal.Service.Operator)
	}
}

func (r *Request) addAuditCopy(account string) {
	if account == r.Principal.Account || slices.ContainsFunc(r.Record.Copies, func(c audit.Copy) bool { return c.Account == account }) {
		return
	}
	if r.Record.SharedEventID == "" {
		r.Record.SharedEventID = NewUUID()
	}
	r.Record.Copies = append(r.Record.Copies, audit.Copy{EventID: NewUUID(), Account: account})
}

// refuse audits a failed call and returns the error for the client. An error that was decided from
// the state waits for the read barrier like any other response. If the barrier fails, the client
// gets that error instead.
func (s *Service) refuse(ctx context.Context, r *Request, err error) error {
	if !r.op.Write {
		r.release() // a read holds no slot while it waits for the read barrier and the disk
	}
	if !isTransient(err) {
		if barrierErr := s.readBarrier(ctx, r); barrierErr != nil {
			err = barrierErr
		}
	}
	r.Record.Err = s.clientError(r.Call, err)
	if r.skipsAudit() || s.suppress(r) {
		return r.refusal()
	}
	r.addAuditCopies()
	if appendErr := s.auditLog.Append(ctx, &r.Record); appendErr != nil {
		return s.auditFailure(ctx, r, err, appendErr)
	}
	s.noteSubcalls(r)
	return r.refusal()
}

// auditFailure returns the error for a call whose audit record could not be written, since no
// response may be sent without its record. An unknown outcome stays unknown. The failure is not
// logged if the client has already disconnected.
func (s *Service) auditFailure(ctx context.Context, r *Request, err, appendErr error) error {
	if ctx.Err() == nil {
		s.log.Error("audit record not written", "requestID", r.RequestID, "error", appendErr)
	}
	if errors.Is(err, awstypes.ErrOutcomeUnknown) {
		return err
	}
	return awstypes.ErrUnavailable
}

// recordWrite writes the notices and the record of a call whose command was applied. After an error
// both are left to recoverRecords.
func (s *Service) recordWrite(ctx context.Context, r *Request, index uint64) error {
	if err := s.notify(ctx, r.View, &r.Record); err != nil {
		s.log.Error("audit record not written", "event", r.Operation, "requestID", r.RequestID, "index", index, "error", err)
		return awstypes.ErrOutcomeUnknown
	}
	return s.record(ctx, &r.Record, index)
}
