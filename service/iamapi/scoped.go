package iamapi

import (
	"context"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// maxScopes is how often a session can be narrowed by a policy (AWS STS: GetScopedCredentials).
const maxScopes = 3

// scopedOp describes GetScopedCredentials, with which a session creates a more restricted copy of
// itself to pass on.
func (a *api) scopedOp() *service.Operation {
	return service.Op[wire.GetScopedCredentialsRequest, wire.GetScopedCredentialsResponse]{
		Service: "sts", Name: "GetScopedCredentials", Identity: "sts:GetScopedCredentials", Temporary: true,
		Check: func(in *wire.GetScopedCredentialsRequest) error {
			if in.Policy == nil && in.DurationSeconds == nil {
				return invalid("At least one of Policy and DurationSeconds must be specified.")
			}
			return nil
		},
		Conditions: func(in *wire.GetScopedCredentialsRequest, key string) []string {
			if key != "sts:durationseconds" || in.DurationSeconds == nil {
				return nil
			}
			return []string{strconv.Itoa(*in.DurationSeconds)}
		},
		Params: func(in *wire.GetScopedCredentialsRequest, p *audit.Params) {
			p.OptString("policy", in.Policy)
			audit.OptInt(p, "durationSeconds", in.DurationSeconds)
			p.OptString("scopedSessionDescription", in.ScopedSessionDescription)
		},
		Read: a.getScopedCredentials,
	}.Operation()
}

func (a *api) getScopedCredentials(_ context.Context, r *service.Request, in *wire.GetScopedCredentialsRequest) (*wire.GetScopedCredentialsResponse, error) {
	if r.Principal.Session == nil {
		return nil, denied("Cannot call GetScopedCredentials without session credentials")
	}
	// The issue time is kept, so that a policy that denies older sessions also denies this one.
	token, err := r.Token()
	if err != nil {
		return nil, err
	}
	if in.DurationSeconds != nil {
		expires := r.Now + int64(*in.DurationSeconds)*1000
		if expires > token.Expires {
			return nil, &awstypes.Error{
				Code: awstypes.CodeInsufficientLifetime, Message: "The requested DurationSeconds is greater than the remaining lifetime of the calling session.",
			}
		}
		token.Expires = expires
	}
	if in.Policy != nil {
		if len(token.Scopes) >= maxScopes {
			return nil, denied("The session already has the maximum number of scope down policies.")
		}
		if _, err := iam.ParseNew(*in.Policy, iam.SessionPolicy); err != nil {
			return nil, err
		}
		token.Scopes = append(token.Scopes, *in.Policy)
	}
	token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
	token.Padding = nil
	made, err := a.credentials(token, in.MinimumSessionTokenSize)
	if err != nil {
		return nil, err
	}
	recordSession(r, token.AccessKeyID, token.Expires)
	out := &wire.GetScopedCredentialsResponse{
		Credentials: made.Credentials, SessionTokenSize: &made.size, SessionTokenUtilization: &made.used, ScopedPoliciesCount: new(len(token.Scopes)),
		SessionInfo: &wire.ScopedSession{Arn: &r.Principal.ARN, ScopedSessionId: &r.Principal.UniqueID},
	}
	if token.SourceIdentity != "" {
		out.SourceIdentity = &token.SourceIdentity
	}
	return out, nil
}
