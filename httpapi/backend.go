package httpapi

import (
	"context"

	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// Backend is the interface that this package needs from the service layer. Wrap adapts a
// service.Service to it. It must be safe for concurrent use.
type Backend interface {
	// Open returns the view of replicated state that decides one request. It
	// returns awstypes.ErrUnavailable when the node cannot prove that its state is
	// fresh.
	Open(ctx context.Context) (Scope, error)
	// Knows reports whether the operation of the AWS service ("kms", "sts") is
	// served. It must be cheap: unauthenticated clients reach it, with names of
	// any length.
	Knows(service, operation string) bool
	// Unsigned reports whether a served operation is called without a signature. Scope.Do then
	// identifies the caller.
	Unsigned(service, operation string) bool
	// Ready returns nil if this node can serve requests. Otherwise the error gives the reason,
	// which is visible to anyone who can reach the listener.
	Ready(ctx context.Context) error
	// ServesStale reports whether this node serves stale reads now.
	ServesStale() bool
}

// Scope is one request's view of replicated state. It is not safe for concurrent use.
type Scope interface {
	// Secret looks up an access key, using the session token for a temporary one. It returns a
	// handle that unseals the key's secret, and the key's owner. It reports false if the key is
	// unknown or inactive, or if the token does not belong to the key.
	Secret(accessKeyID string, token awstypes.SessionToken) (sigv4.Secret, awstypes.Principal, bool)
	// Ended is called after Secret has reported false. It returns the same values for a revoked
	// credential. Do then accepts only a retry of the call that revoked it, and refuses any other
	// call as coming from an unknown access key.
	Ended() (sigv4.Secret, awstypes.Principal, bool)
	// Serves reports whether KMS is served in a Region. The name must be well-formed.
	Serves(region string) bool
	// Settle is the read barrier: it waits until every node serves the state that the session has
	// read. A response that depends on the session must not be sent earlier.
	Settle(ctx context.Context) error
	// Do runs an authenticated call. It returns the JSON response body, or the XML result element
	// for the query protocol, or nothing for an operation without output. Do waits for the read
	// barrier itself. An error that is neither a *awstypes.Error nor a sentinel error of package awstypes is
	// returned to the client as an internal error. Do may retain call. If it sets Call.Stream, that
	// function writes the response.
	Do(ctx context.Context, call *service.Call) ([]byte, error)
}

// Wrap adapts s to the Backend interface.
func Wrap(s *service.Service) Backend { return wrapped{s} }

type wrapped struct{ *service.Service }

func (w wrapped) Open(ctx context.Context) (Scope, error) {
	x, err := w.Service.Open(ctx)
	if err != nil {
		return nil, err // avoid a non-nil Scope that holds a nil pointer
	}
	return x, nil
}
