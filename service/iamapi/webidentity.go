package iamapi

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// webIdentityAction is the permission to exchange a token for a session.
const webIdentityAction = "sts:AssumeRoleWithWebIdentity"

func (a *api) webIdentityOp() *service.Operation {
	return service.Op[wire.AssumeRoleWithWebIdentityRequest, wire.AssumeRoleWithWebIdentityResponse]{
		Service: "sts", Name: "AssumeRoleWithWebIdentity", Open: true, Stale: true,
		Identify: a.identify,
		Params: func(in *wire.AssumeRoleWithWebIdentityRequest, p *audit.Params) {
			p.String("roleArn", in.RoleArn)
			p.OptString("roleSessionName", in.RoleSessionName)
			audit.OptInt(p, "durationSeconds", in.DurationSeconds)
			p.OptString("policy", in.Policy)
			p.Objects("policyArns", len(in.PolicyArns), func(i int, p *audit.Params) { p.OptString("arn", in.PolicyArns[i].Arn) })
		},
		Read: a.assumeRoleWithWebIdentity,
	}.Operation()
}

// identify authenticates the caller with the token, which must be signed by a provider of the
// role's account.
func (a *api) identify(ctx context.Context, r *service.Request, in *wire.AssumeRoleWithWebIdentityRequest) (caller awstypes.Principal, proof any, err error) {
	account, err := roleAccount(in.RoleArn)
	if err != nil {
		return caller, nil, err
	}
	if in.ProviderId != nil {
		return caller, nil, invalid("ProviderId is for OAuth 2.0 access tokens, which are not supported.")
	}
	return a.identifyByToken(ctx, r, account, string(in.WebIdentityToken))
}

// identifyByToken authenticates the caller with a token of one of the account's providers.
func (a *api) identifyByToken(ctx context.Context, r *service.Request, account, text string) (caller awstypes.Principal, proof any, err error) {
	token, err := webidentity.Parse(text)
	if err != nil {
		return caller, nil, err
	}
	name, err := a.tokens.URL(token)
	if err != nil {
		return caller, nil, err
	}
	for {
		record, ok := r.View.OpenIDProvider(account, name)
		if !ok {
			record, ok = r.View.OpenIDProvider(account, withoutDefaultPort(name))
		}
		if !ok || !r.AccountActive(account) {
			return caller, nil, &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "No OpenIDConnect provider found in your account for " + token.Issuer}
		}
		provider := &webidentity.Provider{Account: account, URL: record.URL, ClientIDs: record.ClientIDs, Thumbprints: record.Thumbprints}
		who, err := a.tokens.Check(token, provider)
		if errors.Is(err, webidentity.ErrKeys) {
			if err = r.WithoutSlot(ctx, func(ctx context.Context) error { return a.tokens.Refresh(ctx, token, provider) }); err == nil {
				continue
			}
		}
		if err != nil {
			return caller, nil, err
		}
		web := &awstypes.WebIdentity{Provider: record.ARN(), Audience: who.Audience, Subject: who.Subject, Methods: who.Methods}
		caller = web.Principal(account)
		caller.Person = &awstypes.Person{Account: account, Issuer: token.Issuer, Subject: who.Subject, Email: who.VerifiedEmail()}
		return caller, who, nil
	}
}

func (a *api) assumeRoleWithWebIdentity(
	_ context.Context, r *service.Request, in *wire.AssumeRoleWithWebIdentityRequest,
) (*wire.AssumeRoleWithWebIdentityResponse, error) {
	who := r.Proof.(*webidentity.Identity)
	recordProof(r, who)
	recordAuthentication(r, who)
	claims, err := who.Session()
	if err != nil {
		return nil, err
	}
	requested, err := webSession(in, claims)
	if err != nil {
		return nil, err
	}
	recordClaims(r, requested.AssumeRoleRequest)
	if claims.Roles != nil && !slices.Contains(claims.Roles, in.RoleArn) {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "The identity token is not for the role " + in.RoleArn}
	}
	if claims.Roles != nil {
		r.Record.Additional.Bool("RoleAuthorizedByIdp", true)
	}
	web := r.Principal.Web
	made, err := a.openProviderSession(r, webIdentityAction, requested,
		func(key string) []string { return tokenConditions(web, who, claims.Roles != nil, key) })
	if err != nil {
		return nil, err
	}
	r.Record.ResponseElements.String("subjectFromWebIdentityToken", web.Subject)
	r.Record.ResponseElements.String("provider", web.Provider)
	r.Record.ResponseElements.String("audience", web.Audience)
	return &wire.AssumeRoleWithWebIdentityResponse{
		Credentials: made.Credentials, SessionTokenSize: made.SessionTokenSize, SessionTokenUtilization: made.SessionTokenUtilization,
		AssumedRoleUser: made.AssumedRoleUser, PackedPolicySize: made.PackedPolicySize, SourceIdentity: made.SourceIdentity,
		SubjectFromWebIdentityToken: &web.Subject, Provider: &web.Provider, Audience: &web.Audience,
	}, nil
}

// recordProof records how the server that supplied the provider's keys was verified.
func recordProof(r *service.Request, who *webidentity.Identity) {
	if who.Trust != "" {
		r.Record.Additional.String("identityProviderConnectionVerificationMethod", string(who.Trust))
	}
}

// recordAuthentication records how the provider says that the subject signed in. It has the values that a trust
// policy sees.
func recordAuthentication(r *service.Request, who *webidentity.Identity) {
	methods, _ := who.Values("amr")
	if all := strings.Join(methods, " "); len(all) > maxRecordedClaim {
		methods = []string{shortenClaim(all)}
	}
	r.Record.Additional.Strings("amr", methods)
	if class, _ := who.Values("acr"); len(class) > 0 {
		r.Record.Additional.String("acr", shortenClaim(strings.Join(class, " ")))
	}
}

// maxRecordedClaim limits the bytes of amr and of acr in an audit record.
const maxRecordedClaim = 1024

func shortenClaim(text string) string {
	if len(text) <= maxRecordedClaim {
		return text
	}
	return strings.ToValidUTF8(text[:maxRecordedClaim], "") + "…"
}

// webSession returns the session that the call and the token ask for.
func webSession(in *wire.AssumeRoleWithWebIdentityRequest, claims *webidentity.Session) (*providerSession, error) {
	name, err := sessionName(in.RoleSessionName, claims.Name)
	if err != nil {
		return nil, err
	}
	return newProviderSession(claims, &wire.AssumeRoleRequest{
		RoleArn: in.RoleArn, RoleSessionName: name,
		Policy: in.Policy, PolicyArns: in.PolicyArns, DurationSeconds: in.DurationSeconds, MinimumSessionTokenSize: in.MinimumSessionTokenSize,
	})
}

// sessionName returns the name that the caller or the provider gives the session. If both do, they must agree.
func sessionName(requested *string, claims string) (string, error) {
	switch {
	case requested == nil && claims == "":
		return "", invalid("RoleSessionName is required, because the identity token has no claim https://aws.amazon.com/role_session_name.")
	case requested == nil:
		return claims, nil
	case claims != "" && claims != *requested:
		return "", invalid("RoleSessionName is not the name in the identity token's claim https://aws.amazon.com/role_session_name.")
	}
	return *requested, nil
}

// tokenConditions resolves the condition keys that come from the token. named is true if the token
// names the role.
func tokenConditions(web *awstypes.WebIdentity, who *webidentity.Identity, named bool, key string) []string {
	if key == "sts:roleauthorizedbyidp" {
		return []string{strconv.FormatBool(named)}
	}
	claim, ok := web.Key(key)
	if !ok {
		return nil
	}
	values, known := who.Values(claim)
	if !known || len(values) > 0 && web.Ambiguous(key, nil) {
		return iam.Unknowable
	}
	return values
}
