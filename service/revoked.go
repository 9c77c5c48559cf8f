package service

import (
	"context"
	"encoding/base64"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

// A revokedCredential is an inactive access key or an ended session, whose signatures can still be verified.
type revokedCredential struct {
	secret    sigv4.Secret
	principal awstypes.Principal
	// by is the call that made the latest relevant change, while it is in the idempotency table.
	by *fsm.IdempotencyRecord
}

// revocation describes a credential that is not active. It returns nil if the cluster does not know it.
func (x *Scope) revocation(secret sigv4.Secret, owner awstypes.Principal, token awstypes.SessionToken) *revokedCredential {
	if owner.Account != "" {
		revoked := &revokedCredential{secret: secret, principal: owner}
		if once, ok := x.view.IdempotencyRecordAt(x.view.MaxIndex()); ok {
			revoked.by = once
		}
		return revoked
	}
	if !secret.Temporary || !x.service.hasCurrentTerm(token) {
		return nil
	}
	t, err := x.service.openToken(secret.AccessKeyID, token)
	if err != nil || x.view.Meta() == nil {
		return nil
	}
	return &revokedCredential{secret: secret, principal: t.formerHolder(x.view)}
}

// hasCurrentTerm guards the audit log against someone who has stolen an earlier term of the keyring. They can seal
// any token, and only its epoch, which formerHolder ignores, gives them away.
func (s *Service) hasCurrentTerm(token awstypes.SessionToken) bool {
	sealed, err := base64.StdEncoding.DecodeString(string(token))
	return err == nil && s.keys.IsCurrent(sealed)
}

// formerHolder describes a session for its audit record, after its epoch has ended or its role was deleted.
func (t Token) formerHolder(view *fsm.View) awstypes.Principal {
	t.Epoch = view.Meta().SessionEpoch()
	t.TimeRepaired = view.Meta().TimeRepaired
	if p, _ := t.holder(view); p.Account != "" {
		return p
	}
	return awstypes.Principal{Type: t.Type, Account: t.Account, AccessKeyID: t.AccessKeyID, UniqueID: t.Subject + ":" + t.Name, Person: t.person()}
}

// formerKeyOwner names the owner of the deleted access key that requested a session, for its audit records.
func (t *Token) formerKeyOwner(view *fsm.View) awstypes.Principal {
	if root := awstypes.RootPrincipal(t.Account, ""); root.UniqueID == t.Subject {
		return root
	}
	if user, ok := view.Identity(t.Subject); ok {
		return awstypes.Principal{UniqueID: user.ID, ARN: user.ARN()}
	}
	return awstypes.Principal{}
}

// refuseRevoked refuses a correctly signed call with a revoked credential, counts it, and records it at a limited rate.
// The response is that to an unknown access key, even if the record cannot be written.
func (x *Scope) refuseRevoked(ctx context.Context, c *Call) error {
	s := x.service
	s.invalid.Add(invalidcred.Attempt{
		Address: c.Source.IP, Credential: invalidcred.AccessKey, AccessKeyID: c.Principal.AccessKeyID, ErrorCode: errUnrecognized.Code,
	})
	if err := x.Settle(ctx); err != nil {
		return err
	}
	op := s.ops[opKey{c.Service, c.Operation}]
	if _, exists := x.view.Account(c.Principal.Account); op == nil || !exists {
		return errUnrecognized
	}
	if !s.throttle.refusals.admit(&c.Principal, s.now()) {
		s.metrics.suppressed.Inc()
		return errUnrecognized
	}
	r := s.newRequest(c, op, x.view)
	if in, err := op.decode(c.Body); err == nil {
		op.params(in, &r.Record.RequestParameters)
	}
	r.Record.Err = errUnrecognized
	r.addAuditCopies()
	if err := s.auditLog.Append(ctx, &r.Record); err != nil && ctx.Err() == nil {
		s.log.Error("audit record not written", "requestID", c.RequestID, "error", err)
	}
	return errUnrecognized
}
