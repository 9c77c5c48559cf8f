package iamapi

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam/saml"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// samlAction is the permission to exchange an assertion for a session.
const samlAction = "sts:AssumeRoleWithSAML"

func (a *api) samlOp() *service.Operation {
	return service.Op[wire.AssumeRoleWithSAMLRequest, wire.AssumeRoleWithSAMLResponse]{
		Service: "sts", Name: "AssumeRoleWithSAML", Open: true, Stale: true,
		Identify: identifyBySAML,
		Params: func(in *wire.AssumeRoleWithSAMLRequest, p *audit.Params) {
			p.String("roleArn", in.RoleArn)
			p.String("principalArn", in.PrincipalArn)
			audit.OptInt(p, "durationSeconds", in.DurationSeconds)
			boundsParams(in.Policy, in.PolicyArns, nil, p)
		},
		Read: a.assumeRoleWithSAML,
	}.Operation()
}

// samlProof is the verified assertion that authenticated a caller.
type samlProof struct {
	*saml.Assertion
	doc string // the provider, as <account>/<name>
}

// identifyBySAML authenticates the caller with the assertion, which must be signed by a provider of
// the role's account. No XML is parsed unless that provider exists.
func identifyBySAML(_ context.Context, r *service.Request, in *wire.AssumeRoleWithSAMLRequest) (caller awstypes.Principal, proof any, err error) {
	account, err := roleAccount(in.RoleArn)
	if err != nil {
		return caller, nil, err
	}
	arn, _ := awstypes.ParseARN(in.PrincipalArn)
	name, isProvider := strings.CutPrefix(arn.Resource, samlKind)
	if !isProvider || arn.Service != "iam" || !awstypes.ValidAccount(arn.Account) {
		return caller, nil, invalid("Principal ARN is invalid")
	}
	record, ok := r.View.SAMLProvider(account, name)
	if !ok || record.ARN() != in.PrincipalArn || !r.AccountActive(account) {
		return caller, nil, &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "Specified provider doesn't exist"}
	}
	provider := &saml.Provider{ARN: record.ARN()}
	for _, key := range record.Keys {
		provider.Keys = append(provider.Keys, saml.Key(key))
	}
	claims, err := provider.Check(string(in.SAMLAssertion), time.UnixMilli(r.Now))
	if err != nil {
		return caller, nil, err
	}
	doc := account + "/" + name
	qualifier := sha1.Sum([]byte(claims.Issuer + doc)) // AWS STS: AssumeRoleWithSAML, NameQualifier
	web := &awstypes.WebIdentity{
		Provider: provider.ARN, Subject: claims.Subject, SubjectType: claims.SubjectType, Qualifier: base64.StdEncoding.EncodeToString(qualifier[:]),
	}
	caller = web.Principal(account)
	caller.Person = web.Person(account)
	return caller, &samlProof{claims, doc}, nil
}

func (a *api) assumeRoleWithSAML(_ context.Context, r *service.Request, in *wire.AssumeRoleWithSAMLRequest) (*wire.AssumeRoleWithSAMLResponse, error) {
	who, web := r.Proof.(*samlProof), r.Principal.Web
	r.Record.RequestParameters.String("sAMLAssertionID", who.ID)
	requested, err := who.session(in, r.Now)
	if err != nil {
		return nil, err
	}
	r.Record.RequestParameters.String("roleSessionName", requested.RoleSessionName)
	recordClaims(r, requested.AssumeRoleRequest)
	if !who.ListsRole(in.RoleArn, in.PrincipalArn) {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "The SAML assertion is not for the role " + in.RoleArn}
	}
	if who.Subject == "" {
		return nil, r.RoleDenied(samlAction, in.RoleArn)
	}
	made, err := a.openProviderSession(r, samlAction, requested, func(key string) []string { return who.values(web, key) })
	if err != nil {
		return nil, err
	}
	p := &r.Record.ResponseElements
	p.String("subject", who.Subject)
	p.String("subjectType", who.SubjectType)
	p.String("issuer", who.Issuer)
	p.String("audience", who.Recipient)
	p.String("nameQualifier", web.Qualifier)
	return &wire.AssumeRoleWithSAMLResponse{
		Credentials: made.Credentials, SessionTokenSize: made.SessionTokenSize, SessionTokenUtilization: made.SessionTokenUtilization,
		AssumedRoleUser: made.AssumedRoleUser, PackedPolicySize: made.PackedPolicySize, SourceIdentity: made.SourceIdentity,
		Subject: &who.Subject, SubjectType: &who.SubjectType, Issuer: &who.Issuer, Audience: &who.Recipient, NameQualifier: &web.Qualifier,
	}, nil
}

// session returns the session that the call and the assertion ask for.
func (p *samlProof) session(in *wire.AssumeRoleWithSAMLRequest, now int64) (*providerSession, error) {
	claims, err := p.Session()
	if err != nil {
		return nil, err
	}
	if left := int((p.SessionEnds.UnixMilli() - now) / 1000); !p.SessionEnds.IsZero() && (claims.Seconds == 0 || left < claims.Seconds) {
		claims.Seconds = left
	}
	return newProviderSession(claims, &wire.AssumeRoleRequest{
		RoleArn: in.RoleArn, RoleSessionName: claims.Name,
		Policy: in.Policy, PolicyArns: in.PolicyArns, DurationSeconds: in.DurationSeconds, MinimumSessionTokenSize: in.MinimumSessionTokenSize,
	})
}

// values resolves the SAML condition keys of trust policies (AWS IAM: "IAM and AWS STS condition
// context keys").
func (p *samlProof) values(web *awstypes.WebIdentity, key string) []string {
	name, ok := web.Key(key)
	if !ok {
		return nil
	}
	switch name {
	case "aud":
		return []string{p.Recipient}
	case "iss":
		return []string{p.Issuer}
	case "doc":
		return []string{p.doc}
	case "sub", "sub_type", "namequalifier":
		return web.Kept(name)
	}
	return p.Values(name)
}
