package service

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// answerRetry responds to a call whose command was already applied, if the caller is still
// authorized. It removes what this attempt added to the audit record, because that describes a
// command that was not applied. Internal failures are reported as an unknown outcome, because the
// write did take effect.
func (s *Service) answerRetry(ctx context.Context, r *Request, in any, once *fsm.IdempotencyRecord) ([]byte, uint64, error) {
	if r.Principal.Account == "" {
		return s.answerDeleted(ctx, r, in, once)
	}
	r.resetRecord()
	view, err := s.cluster.View(ctx) // a new View has the call's command and an empty read set
	if err != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	r.View = view
	if err := s.authorizeRetry(r, in, once); err != nil {
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	r.resetRecord()
	r.ctx = ctx
	out, err := r.op.repeat(ctx, r, in, once)
	r.dropSubcalls()
	if r.aborted != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	if err != nil {
		return nil, 0, s.refuseWrite(ctx, r, err)
	}
	if err := s.noteAnswer(ctx, r, in, once); err != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	index := once.Index
	if r.op.Finishes != "" {
		if index, err = s.finishTask(ctx, r, once.IDs[0]); err != nil {
			return nil, 0, err
		}
	}
	if err := s.cluster.Settle(ctx, max(r.View.MaxIndex(), index)); err != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	r.Record.Repeat(once.RequestID)
	if err := s.auditLog.Append(ctx, &r.Record); err != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	return out.body(), index, nil
}

// noteAnswer leaves a record for an attempt that gets the response of another one. Without it, an attempt
// that the client has given up between those two would not know that the call has returned.
func (s *Service) noteAnswer(ctx context.Context, r *Request, in any, once *fsm.IdempotencyRecord) error {
	if r.attempt == nil || r.attempt.Term == 0 || once.Key == r.reqKey {
		return nil
	}
	if r.pool == nil {
		defer r.release()
		if err := s.admit(ctx, r, in); err != nil {
			return err
		}
	}
	key, attempt := r.reqKey, *r.attempt
	rand.Read(key[fsm.CallHashSize:]) // a resend must not take this record for that of the change
	attempt.Answered = true
	_, _, err := s.replicate(ctx, key, fsm.Meta{Time: r.Now, RequestID: r.RequestID, Attempt: &attempt}, fsm.PruneAudit{})
	return err
}

// answerDeleted responds to a retry of a call that deleted its own credential. Only nodes resend
// such a call, because no client can sign with the credential anymore. The state no longer knows
// the caller, so there is no second audit record. The first attempt's record is written if it is
// still pending.
func (s *Service) answerDeleted(ctx context.Context, r *Request, in any, once *fsm.IdempotencyRecord) ([]byte, uint64, error) {
	for _, p := range r.View.PendingAudit(once.Index-1, 1) {
		if p.Index == once.Index && s.recoverRecord(ctx, p) != nil {
			return nil, 0, awstypes.ErrOutcomeUnknown
		}
	}
	out, err := r.op.repeat(ctx, r, in, once)
	if err != nil || s.cluster.Settle(ctx, r.View.MaxIndex()) != nil {
		return nil, 0, awstypes.ErrOutcomeUnknown
	}
	return out.body(), once.Index, nil
}

// resetRecord removes from the audit record what a decision has added.
func (r *Request) resetRecord() {
	r.Record.ResponseElements, r.Record.Additional, r.Record.Resources = audit.Params{}, audit.Params{}, nil
	r.Record.SharedEventID, r.Record.Copies, r.Record.Elsewhere = "", nil, nil
	r.dropSubcalls()
}

// authorizeRetry authorizes a retry again, and returns the refusal unless the caller is still allowed the
// call. Changes made by the first attempt do not count against the caller: it may have deleted its
// resource, changed the resource's state, or removed the caller's own permission. Later changes do
// count, because someone else may have made them.
func (s *Service) authorizeRetry(r *Request, in any, once *fsm.IdempotencyRecord) error {
	r.resetLookups()
	r.isRetry = true
	err := s.check(r, in)
	refused, ok := errors.AsType[*awstypes.Error](err)
	if !ok {
		return err // nil only if every decision has allowed the call
	}
	isDenied := refused.Code == awstypes.CodeAccessDenied
	switch {
	case refused.Code == awstypes.CodeNotFound || (isDenied && r.resourceMissing):
		return s.unlessUnchangedSince(r, once, err)
	case isDenied && s.isDeniedByState(r, in) && r.View.MaxIndex() == once.Index: // in this order: the second decision can read more
		return nil
	}
	return err
}

// isDeniedByState reports whether the call would be denied at any time and from any source. Otherwise its
// denial may have nothing to do with what its first attempt has changed.
func (s *Service) isDeniedByState(r *Request, in any) bool {
	recorded := r.Record
	defer func() { r.Record, r.anyCircumstances = recorded, false }()
	r.anyCircumstances = true
	r.resetLookups()
	return s.check(r, in) != nil
}

// unlessUnchangedSince decides a retry whose resource is gone, so that it cannot be authorized again. It returns
// the refusal unless the caller's permissions are those that allowed the first attempt.
func (s *Service) unlessUnchangedSince(r *Request, once *fsm.IdempotencyRecord, refusal error) error {
	if _, err := s.subject(r); err != nil { // reads the caller's permissions, which check may not have done
		return err
	}
	// MaxIndex is of no use here, because a failed lookup makes it count changes to any other name.
	if slices.ContainsFunc(r.View.Reads(), func(read fsm.Read) bool { return read.ModIndex > once.Index }) {
		return refusal
	}
	return nil
}
