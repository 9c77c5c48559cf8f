package httpapi_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// The only credential that the fake service knows.
const (
	accessKey = "AKIAIOSFODNN7EXAMPLE"
	secretKey = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	account   = "111122223333"
)

// fakeService replaces package service and enforces its contract: a Scope runs at most one call,
// which is authenticated, named and identified.
type fakeService struct {
	unserved string // a Region in which KMS is not served
	ended    bool   // the credential has revoked itself
	store    string // the credential is that of this key store; empty for the root user's
	t        testing.TB
	known    map[string]bool
	unsigned map[string]bool

	// The faults to inject. Set before the server runs.
	openErr   error
	settleErr error
	readyErr  error
	secretErr error
	do        func(context.Context, *service.Call) ([]byte, error)

	mu     sync.Mutex
	opened int             // guarded by mu
	settle int             // guarded by mu
	calls  []*service.Call // guarded by mu

	temporary atomic.Bool // the access key needs a session token
}

func newFakeService(t testing.TB) *fakeService {
	return &fakeService{t: t, known: map[string]bool{
		"kms.Encrypt": true, "kms.DescribeKey": true, "kms.ListKeys": true, "kms.EnableKey": true, "sts.GetCallerIdentity": true,
	}}
}

func (f *fakeService) Open(context.Context) (httpapi.Scope, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.openErr != nil {
		return nil, f.openErr
	}
	f.opened++
	return &fakeScope{f: f}, nil
}

func (f *fakeService) Knows(service, operation string) bool { return f.known[service+"."+operation] }

func (f *fakeService) Unsigned(service, operation string) bool {
	return f.unsigned[service+"."+operation]
}

func (f *fakeService) Ready(context.Context) error { return f.readyErr }

func (f *fakeService) ServesStale() bool { return false }

// seen returns the calls so far.
func (f *fakeService) seen() []*service.Call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]*service.Call(nil), f.calls...)
}

// counts returns how many sessions were opened and settled by the transport.
func (f *fakeService) counts() (opened, settled int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.opened, f.settle
}

type fakeScope struct {
	f           *fakeService
	known, used bool
}

func (x *fakeScope) Secret(id string, _ awstypes.SessionToken) (sigv4.Secret, awstypes.Principal, bool) {
	x.known = id == accessKey
	if !x.known || x.f.ended {
		return sigv4.Secret{}, awstypes.Principal{}, false
	}
	secret, principal, ok := x.secret()
	secret.Temporary, secret.Expires = x.f.temporary.Load(), now.AddDate(0, 0, 1)
	return secret, principal, ok
}

func (x *fakeScope) Ended() (sigv4.Secret, awstypes.Principal, bool) {
	if !x.known || !x.f.ended {
		return sigv4.Secret{}, awstypes.Principal{}, false
	}
	return x.secret()
}

func (x *fakeScope) secret() (sigv4.Secret, awstypes.Principal, bool) {
	open := func() ([]byte, error) { return []byte(secretKey), x.f.secretErr }
	principal := awstypes.RootPrincipal(account, accessKey)
	if x.f.store != "" {
		principal = awstypes.Principal{Type: awstypes.PrincipalKeyStore, Account: account, UniqueID: x.f.store, AccessKeyID: accessKey}
	}
	return sigv4.Secret{AccessKeyID: accessKey, ModIndex: 7, Open: open}, principal, true
}

func (x *fakeScope) Serves(region string) bool { return region != x.f.unserved }

func (x *fakeScope) Settle(context.Context) error {
	x.f.mu.Lock()
	defer x.f.mu.Unlock()
	x.f.settle++
	return x.f.settleErr
}

func (x *fakeScope) Do(ctx context.Context, c *service.Call) ([]byte, error) {
	if x.used {
		x.f.t.Error("a session ran two calls")
	}
	x.used = true
	if c.Principal.Account == "" != x.f.Unsigned(c.Service, c.Operation) || c.Region == "" || c.RequestID == "" || !x.f.Knows(c.Service, c.Operation) {
		x.f.t.Errorf("an incomplete call reached the service: %+v", c)
	}
	if _, ok := ctx.Deadline(); !ok {
		x.f.t.Error("a call has no deadline")
	}
	x.f.mu.Lock()
	x.f.calls = append(x.f.calls, c)
	x.f.mu.Unlock()
	if x.f.do != nil {
		return x.f.do(ctx, c)
	}
	return nil, nil
}

// benchService answers every call at once and keeps no record of it.
type benchService struct {
	fake   *fakeService
	answer []byte
}

func (s benchService) Open(context.Context) (httpapi.Scope, error) {
	return &benchScope{fakeScope{f: s.fake}, s.answer}, nil
}
func (s benchService) Knows(service, operation string) bool { return s.fake.Knows(service, operation) }
func (s benchService) Unsigned(string, string) bool         { return false }
func (s benchService) ServesStale() bool                    { return false }
func (s benchService) Ready(context.Context) error          { return nil }

type benchScope struct {
	fakeScope
	answer []byte
}

func (x *benchScope) Do(context.Context, *service.Call) ([]byte, error) { return x.answer, nil }
