package service

import (
	"context"
	"errors"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

// unidentified reports whether the call is unsigned and its caller has not been authenticated yet.
func (r *Request) unidentified() bool { return r.op.identify != nil && r.Principal.Type == "" }

// identify authenticates the caller of an unsigned call.
func (r *Request) identify(ctx context.Context, in any) error {
	if r.op.identify == nil {
		return nil
	}
	caller, proof, err := r.op.identify(ctx, r, in)
	if err != nil {
		r.countInvalidToken(err)
		return err
	}
	r.Principal, r.Record.Principal, r.Proof = caller, caller, proof
	return nil
}

// countInvalidToken counts the call if err rejects its token, and not a parameter or an unreachable provider.
func (r *Request) countInvalidToken(err error) {
	refusal, _ := awstypes.AsError(err)
	switch refusal.Code {
	case awstypes.CodeInvalidIdentityToken, awstypes.CodeExpiredToken, awstypes.CodeIDPRejectedClaim:
		r.service.invalid.Add(invalidcred.Attempt{Address: r.Source.IP, Credential: invalidcred.Token, ErrorCode: refusal.Code})
	}
}

// screenUnsigned authenticates the caller of an unsigned write before it is forwarded, so that
// callers without a valid proof cause no work on the leader.
func (s *Service) screenUnsigned(ctx context.Context, r *Request, in any) error {
	if !r.unidentified() {
		return nil
	}
	defer r.release()
	if err := s.admit(ctx, r, in); err != nil {
		return err
	}
	return r.identify(ctx, in)
}

// WithoutSlot runs wait, which blocks on another server, and releases the call's admission slot
// meanwhile. The call continues with a new View, so anything read from the old one must be read
// again.
//
// It returns the error of wait, ThrottlingException if it cannot get a slot again, or
// awstypes.ErrUnavailable if ctx is done or the node cannot prove that its state is fresh.
func (r *Request) WithoutSlot(ctx context.Context, wait func(context.Context) error) error {
	r.release()
	err := wait(ctx)
	if ctx.Err() != nil {
		return awstypes.ErrUnavailable
	}
	if err != nil {
		return err
	}
	pool := r.service.pools.forRequest(r)
	if err := pool.acquire(ctx); err != nil {
		return err
	}
	r.pool = pool
	return r.service.refreshView(ctx, r)
}

// AskLeader sends a query to Config.Answer on the leader, which may be this node. It returns any
// *awstypes.Error from Answer, or awstypes.ErrUnavailable if there is no reply.
func (s *Service) AskLeader(ctx context.Context, question []byte) ([]byte, error) {
	reply, err := s.send(ctx, forwardedCall{Question: question})
	if errors.Is(err, awstypes.ErrOutcomeUnknown) { // a query changes nothing, so it has no outcome
		err = awstypes.ErrUnavailable
	}
	return reply, err
}

// executeQuery serves another node's AskLeader.
func (s *Service) executeQuery(ctx context.Context, question []byte) ([]byte, uint64, error) {
	if s.queryHandler == nil {
		return nil, 0, awstypes.ErrNotLeader
	}
	reply, err := s.queryHandler(ctx, question)
	if err != nil && ctx.Err() != nil {
		err = awstypes.ErrUnavailable // a retry joins the work that is still running
	}
	return reply, 0, err
}

// Warn logs a warning for the node's operator about a call that is allowed.
func (r *Request) Warn(message string, details ...any) {
	r.service.log.Warn(message, append(details, "account", r.Principal.Account, "requestID", r.RequestID)...)
}

// callerIndependentKeys are the global condition keys, named without "aws:", that every call has
// regardless of its caller.
var callerIndependentKeys = map[string]bool{
	"sourceip": true, "useragent": true, "referer": true, "securetransport": true,
	"currenttime": true, "epochtime": true, "requestedregion": true, "resourceaccount": true,
}

// providerUserKey returns the values of a global condition key, named without "aws:", that describes
// a caller who has only a provider's token or assertion.
func providerUserKey(p *awstypes.Principal, name string) []string {
	switch name {
	case "principalaccount":
		return []string{p.Account}
	case "principaltype":
		return principalTypes[awstypes.PrincipalUser]
	case "userid":
		return []string{p.Web.Provider}
	}
	return nil
}

// ofProvider returns the values of a condition key of the caller's identity provider (AWS IAM: "IAM
// and AWS STS condition context keys"). The trust policy sees all the provider's claims, and the
// session's calls see those that the session retained. A value under a name that another provider
// of the account could have supplied fails closed.
func (c *conditions) ofProvider(name string) (values []string) {
	caller := &c.r.Principal
	claim, ok := caller.Web.Key(name)
	switch {
	case !ok:
		return nil
	case caller.IsExternalIdentity():
		values = c.fromParams(name)
	default:
		values = caller.Web.Kept(claim)
	}
	if len(values) > 0 && !caller.Web.IsSAML() && caller.Web.Ambiguous(name, c.r.providerURLs()) {
		return iam.Unknowable
	}
	return values
}

// providerURLs returns the URLs of the OpenID Connect providers of the caller's account.
func (r *Request) providerURLs() []string {
	providers := r.View.OpenIDProviders(r.Principal.Account)
	urls := make([]string, len(providers))
	for i, p := range providers {
		urls[i] = p.URL
	}
	return urls
}
