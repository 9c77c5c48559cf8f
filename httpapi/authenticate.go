package httpapi

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

// caller is the authenticated sender of a request, and the session that the check used.
type caller struct {
	session   Scope
	principal awstypes.Principal
	token     awstypes.SessionToken
	region    string
}

// authenticate verifies the signature. Its format and scope depend on no state, so they are checked
// before a Scope is opened. Every later check reads state, so its refusal waits for the Scope's
// read barrier: no client learns of a credential before every node knows it.
func (x *exchange) authenticate(ctx context.Context) (*caller, error) {
	dialect := sigv4.JSON
	if x.route.protocol == protocolQuery {
		dialect = sigv4.Query
	}
	req := &sigv4.Request{
		Method: x.r.Method, Path: x.r.URL.EscapedPath(), RawQuery: x.r.URL.RawQuery,
		Host: x.r.Host, Header: x.r.Header, Body: x.body,
	}
	sig, err := sigv4.Parse(req, dialect)
	if err != nil {
		x.countInvalid("", err)
		return nil, err
	}
	scope := x.api().Scope
	if err := sig.CheckScope(x.route.service, x.server.regionsFor(scope, x.route.service, x.r.Host)); err != nil {
		x.countInvalid(sig.AccessKeyID, err)
		return nil, err
	}
	session, err := x.server.cfg.Backend.Open(ctx)
	if err != nil {
		return nil, notStarted(err)
	}
	principal, err := x.verify(session, sig, req)
	if err != nil {
		refusal := settledRefusal(ctx, session, principal, err)
		if errors.Is(refusal, err) { // a stale node may just not know the credential yet
			x.countInvalid(sig.AccessKeyID, err)
		}
		return nil, refusal
	}
	x.checkClientAddress()
	region := sig.Region
	if scope == apis.Global {
		region = globalRegion
	}
	return &caller{session: session, principal: principal, token: awstypes.SessionToken(sig.SessionToken), region: region}, nil
}

// acceptUnsigned opens a session for a call that needs no signature. As at AWS, a signature on such
// a call is ignored, because clients sign every request with whatever credentials they find.
func (x *exchange) acceptUnsigned(ctx context.Context) (*caller, error) {
	session, err := x.server.cfg.Backend.Open(ctx)
	if err != nil {
		return nil, notStarted(err)
	}
	return &caller{session: session, region: cmp.Or(hostRegion(x.route.service, x.r.Host), globalRegion)}, nil
}

// verify checks the signature against the access key's secret in the session. An unknown access key
// takes as long as a wrong signature.
func (x *exchange) verify(session Scope, sig *sigv4.Signature, req *sigv4.Request) (awstypes.Principal, error) {
	if x.api().Scope == apis.ServedRegions && !session.Serves(sig.Region) {
		return awstypes.Principal{}, sig.CheckScope(x.route.service, func(string) bool { return false })
	}
	now := x.server.cfg.Now()
	secret, principal, ok := session.Secret(sig.AccessKeyID, awstypes.SessionToken(sig.SessionToken))
	if !ok {
		secret, principal, ok = session.Ended()
		if !ok {
			return awstypes.Principal{}, x.server.cfg.Verifier.Dummy(sig, req, now)
		}
		if x.server.cfg.Verifier.Verify(sig, req, secret, now) != nil {
			return awstypes.Principal{}, sig.Unrecognized()
		}
		return principal, nil
	}
	return principal, x.server.cfg.Verifier.Verify(sig, req, secret, now)
}

// settledRefusal returns verify's error after the read barrier, at which a stale node responds with an error of its own.
// For an active credential, the reason does not depend on the state, and SDKs need it to correct their clock or renew a token.
func settledRefusal(ctx context.Context, session Scope, active awstypes.Principal, reason error) error {
	err := session.Settle(ctx)
	if _, stale := errors.AsType[*awstypes.Error](err); err == nil || stale && active.Type != "" {
		return reason
	}
	return notStarted(err)
}

// globalRegion is the Region of calls to global services. It is the one that CloudTrail and
// aws:RequestedRegion show for IAM.
const globalRegion = "us-east-1"

// regionsFor returns a function that reports whether a Region is valid in the credential scope of a
// call to service at host.
func (s *Server) regionsFor(scope apis.Scope, service, host string) func(string) bool {
	if scope == apis.AnyRegion || scope == apis.Global {
		return awstypes.ValidRegion
	}
	bound := hostRegion(service, host)
	if bound == "" {
		return s.cfg.Regions
	}
	return func(region string) bool { return region == bound && s.cfg.Regions(region) }
}

// hostRegion is the Region in a host name like kms.eu-west-1.amazonaws.com or
// kms-fips.us-east-1.api.aws; empty for every other form.
func hostRegion(service, host string) string {
	first, rest, _ := strings.Cut(strings.ToLower(host), ".")
	region, domain, _ := strings.Cut(rest, ".")
	if (first != service && first != service+"-fips") || domain == "" || !awstypes.ValidRegion(region) {
		return ""
	}
	return region
}
