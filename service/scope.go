package service

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// SecretPurpose is the purpose under which access key secrets are sealed.
const SecretPurpose = "kmsd/access-key/v1"

// Scope is the state that one request sees: a single View, from authentication on. One
// goroutine uses it.
type Scope struct {
	service *Service
	view    *fsm.View // nil in a local session of a node without fresh state
	revoked *revokedCredential
}

// Open returns the session of one request. It returns awstypes.ErrUnavailable when the
// node cannot prove that its state is fresh, and serves no stale reads.
func (s *Service) Open(ctx context.Context) (*Scope, error) {
	view, err := s.clientView(ctx)
	if s.isFenced() {
		return nil, errFenced
	}
	if err != nil {
		return nil, err
	}
	return &Scope{service: s, view: view}, nil
}

var errFenced = &awstypes.Error{Code: awstypes.CodeServiceUnavailable, Message: "This node is fenced, because a recovered node has taken over. Nothing was done."}

func (s *Service) isFenced() bool { return s.fenced != nil && s.fenced() != nil }

// localTimeout limits the wait for fresh state in calls that can be served without it, so that a
// node's status is available during an election.
const localTimeout = time.Second

// OpenLocal returns the session of a request without a credential: a local operator's call on the
// admin socket, or a public call. It succeeds even if the node cannot prove that its state is
// fresh.
func (s *Service) OpenLocal(ctx context.Context) *Scope {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	view, err := s.clientView(ctx)
	if err != nil {
		view = nil
	}
	return &Scope{service: s, view: view}
}

// Secret looks up a call's access key. It returns a handle that decrypts the secret, and the key's
// owner. Temporary credentials are resolved from their token. It reports false if the key is
// unknown or inactive, or if the token is missing or belongs to another key.
func (x *Scope) Secret(accessKeyID string, token awstypes.SessionToken) (sigv4.Secret, awstypes.Principal, bool) {
	secret, principal, active := x.credential(accessKeyID, token)
	if active {
		return secret, principal, true
	}
	x.revoked = x.revocation(secret, principal, token)
	return sigv4.Secret{}, awstypes.Principal{}, false
}

// Ended is like Secret, for a revoked credential. Call it after Secret has reported false. Do then
// refuses and records every call, except a retry of the one with which the credential revoked itself.
func (x *Scope) Ended() (sigv4.Secret, awstypes.Principal, bool) {
	if x.revoked == nil {
		return sigv4.Secret{}, awstypes.Principal{}, false
	}
	return x.revoked.secret, x.revoked.principal, true
}

// credential implements Secret. It also returns the secret and owner of an inactive credential.
func (x *Scope) credential(accessKeyID string, token awstypes.SessionToken) (sigv4.Secret, awstypes.Principal, bool) {
	if token != "" {
		return x.temporary(accessKeyID, token)
	}
	key, principal, active := accessKeyOwner(x.view, accessKeyID)
	if key == nil {
		return sigv4.Secret{}, awstypes.Principal{}, false
	}
	return sigv4.Secret{
		AccessKeyID: key.ID, ModIndex: key.ModIndex,
		Open: func() ([]byte, error) { return x.service.keys.Open(SecretPurpose, key.ID, key.Secret) },
	}, principal, active
}

// temporary is like credential, for temporary credentials. Each access key ID has only one token,
// so signing keys can be cached by ID.
func (x *Scope) temporary(accessKeyID string, token awstypes.SessionToken) (sigv4.Secret, awstypes.Principal, bool) {
	t, err := x.service.openToken(accessKeyID, token)
	if err != nil {
		return sigv4.Secret{}, awstypes.Principal{}, false
	}
	principal, active := t.principal(x.view)
	expires := t.Expires
	if t.Issued > x.service.now().Add(time.Hour).UnixMilli() {
		expires = 0 // issued by a clock that was ahead, so it would last for years and escape aws:TokenIssueTime
	}
	return sigv4.Secret{
		AccessKeyID: t.AccessKeyID, Temporary: true, Expires: time.UnixMilli(expires),
		Open: func() ([]byte, error) { return []byte(t.Secret), nil },
	}, principal, active
}

// Serves reports whether KMS is served in a Region. The name must be well-formed.
func (x *Scope) Serves(region string) bool { return x.view.Serves(region) }

// Do runs the authenticated call from the session's View, and notes the use of the
// credential that signed it.
func (x *Scope) Do(ctx context.Context, c *Call) ([]byte, error) {
	if c.Principal.Type == "" && x.service.isFenced() { // a public call
		return nil, errFenced
	}
	if x.view != nil && c.Principal.Type == awstypes.PrincipalLocalOperator {
		c.Principal, _ = x.service.identify(x.view, c)
	}
	c.Principal = c.caller(c.Principal)
	if x.revoked != nil && (x.revoked.by == nil || !x.service.retriesSetter(c, x.revoked.by)) {
		return nil, x.refuseRevoked(ctx, c)
	}
	return x.service.do(ctx, c, x.view)
}

// identify looks up the owner of the call's access key in the state, and reports whether the
// credential is active. It also returns the owner of an inactive credential. A local operator
// belongs to the operator account.
func (s *Service) identify(view *fsm.View, c *Call) (awstypes.Principal, bool) {
	if c.delegation != nil {
		return c.delegation.principal(view)
	}
	if c.Principal.Type == awstypes.PrincipalLocalOperator {
		named := c.Principal
		named.Account = view.Meta().OperatorAccount
		return named, true
	}
	if fingerprint, ok := kmipFingerprint(c.Principal.AccessKeyID); ok {
		found, _, active := s.kmipCaller(view, fingerprint)
		return found, active
	}
	if c.SessionToken != "" {
		t, err := s.openToken(c.Principal.AccessKeyID, c.SessionToken)
		if err != nil {
			return awstypes.Principal{}, false
		}
		found, active := t.principal(view)
		return c.caller(found), active
	}
	_, found, active := accessKeyOwner(view, c.Principal.AccessKeyID)
	return found, active
}

// accessKeyOwner returns an access key and the principal that it authenticates, and reports whether
// both key and account are active. It returns nil if the key or its user does not exist.
func accessKeyOwner(view *fsm.View, accessKeyID string) (key *fsm.AccessKey, p awstypes.Principal, active bool) {
	key, ok := view.AccessKey(accessKeyID)
	if !ok {
		return nil, awstypes.Principal{}, false
	}
	active = key.Status == fsm.StatusActive && accountActive(view, key.Account)
	switch key.Type {
	case awstypes.PrincipalRoot:
		return key, awstypes.RootPrincipal(key.Account, key.ID), active
	case awstypes.PrincipalUser:
		if user, ok := view.Identity(key.UniqueID); ok {
			return key, awstypes.Principal{Type: key.Type, Account: key.Account, UniqueID: user.ID, ARN: user.ARN(), AccessKeyID: key.ID}, active
		}
	case awstypes.PrincipalKeyStore:
		return key, awstypes.Principal{
			Type: key.Type, Account: key.Account, UniqueID: key.UniqueID,
			ARN: awstypes.KeyStoreARN(key.Account, key.UniqueID), AccessKeyID: key.ID,
		}, active
	}
	return nil, awstypes.Principal{}, false
}

func accountActive(view *fsm.View, id string) bool {
	account, ok := view.Account(id)
	return ok && account.Status == fsm.StatusActive
}
