package service

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// decide runs steps 5 and 6 (see do). An expensive policy evaluation first waits for a slot in the
// pool for slow work. Afterward a write returns to its own pool, because it then waits for disks
// instead of the CPU.
func (s *Service) decide(ctx context.Context, r *Request, in any) error {
	r.ctx = ctx
	return r.deciding(func() error { return s.check(r, in) })
}

// check is decide without the change of pools. For a retry it only authorizes: the first attempt has passed the other
// checks, and one that failed now would keep the decisions after it from being made.
func (s *Service) check(r *Request, in any) error {
	if r.Principal.Type == awstypes.PrincipalLocalOperator && !r.op.Local {
		return errNoCredentials
	}
	if (r.Principal.Type == awstypes.PrincipalKeyStore) != r.op.Store {
		return errUnrecognized
	}
	if r.op.rejectsSession(&r.Principal) {
		return errUnrecognized
	}
	if err := r.op.check(in, r.Now); err != nil && !r.isRetry {
		return err
	}
	if err := s.authorize(r, in); err != nil {
		return err
	}
	for i := range r.op.keys {
		if err := s.checkKey(r, i, in); err != nil {
			return err
		}
	}
	return nil
}

// rejectsSession reports whether the caller has temporary credentials from GetSessionToken or
// GetFederationToken that the operation does not accept. Such credentials cannot call IAM without
// MFA, nor most of STS (AWS STS: GetSessionToken, GetFederationToken).
func (op *Operation) rejectsSession(p *awstypes.Principal) bool {
	return isTemporary(p) && p.RoleID == "" && !op.Open && !op.Temporary && (op.Service == "iam" || op.Service == "sts")
}

func (s *Service) checkKey(r *Request, i int, in any) error {
	rule := &r.op.keys[i]
	key, err := r.key(i, in)
	if err != nil {
		return s.refuseUnresolved(r, rule, in, err)
	}
	r.Keys = r.keys[:i+1]
	if key.ARN == "" && !key.byBlob {
		return nil // an optional key that the call leaves out
	}
	if rule.related != nil && key.Region == r.Region {
		return nil // the call's first key, which has been checked
	}
	own := key.ownedBy(r.Principal.Account)
	if own && key.planned == nil {
		r.recordKey(key)
	}
	if i == 0 && !r.isRetry {
		if err := r.checkGrantTokens(r.op.grantTokens(in)); err != nil {
			return err
		}
	}
	if err := s.authorizeKey(r, rule, key, in); err != nil {
		return err
	}
	if !own {
		r.recordKey(key)
	}
	if err := s.authorizeRelated(r, rule, key, in); err != nil {
		return err
	}
	if err := s.authorizeCopy(r, rule, key, in); err != nil || r.isRetry {
		return err
	}
	return r.checkFitness(rule, key, in)
}

// checkFitness checks that a key's type and state suit the call.
func (r *Request) checkFitness(rule *keyRule, key *Key, in any) error {
	if key.mismatchesBlob(rule) {
		return ErrIncorrectKey
	}
	if rule.Origin != "" && key.Origin != rule.Origin {
		return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation,
			Message: key.ARN + " origin is " + string(key.Origin) + " which is not valid for this operation."}
	}
	if rule.Usage != "" && key.Usage != rule.Usage {
		return &awstypes.Error{Code: awstypes.CodeInvalidKeyUsage,
			Message: key.ARN + " key usage is " + string(key.Usage) + " which is not valid for " + r.Operation + "."}
	}
	if err := rule.States.check(r.state(key), key.ARN); err != nil {
		if rule.Usage != "" && !r.op.dryRun(in) {
			r.noteRefusedKey(key)
		}
		return err
	}
	if rule.Primary {
		return r.checkPrimary(key)
	}
	return nil
}

// state returns the key's effective state. A key whose imported material has expired is in
// PendingImport immediately, even if the leader has not committed that yet.
func (r *Request) state(key *Key) awstypes.KeyState {
	if key.External != nil {
		return r.View.StateOf(key.Key)
	}
	switch key.State {
	case awstypes.Enabled, awstypes.Updating:
		if key.ImportExpired(max(r.Now, r.View.Time())) {
			return awstypes.PendingImport
		}
	}
	return key.State
}

// IsUsable reports whether the key's state allows cryptographic operations.
func (r *Request) IsUsable(key *Key) bool { return Usable&stateBits[r.state(key)] != 0 }

// recordKey adds the key to the audit record. The record of a denial shows the caller's own keys
// but none of another account, because the caller's account can read the record. A key in another
// Region appears in that Region's record instead, except in XKS requests, whose Region is that of
// AWS KMS.
func (r *Request) recordKey(key *Key) {
	if key.Region != r.Region && !r.op.Store {
		return
	}
	if r.Record.Resources == nil {
		r.Record.Resources = r.resourceBuf[:0]
	}
	r.Record.Resources = append(r.Record.Resources, audit.Resource{Account: key.Account, ARN: key.ARN})
	if key.External != nil && r.Record.Additional.Empty() { // if there are two such keys, the first is shown
		r.Record.Additional.String("customKeyStoreId", key.External.Store)
		if key.Origin == awstypes.OriginCloudHSM {
			r.Record.Additional.String("backingKeyId", key.External.ID)
		} else {
			r.Record.Additional.String("xksKeyId", key.External.ID)
		}
	}
}
