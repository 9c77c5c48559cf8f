package iamapi

import (
	"net/url"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/sts"
)

// providerSession is the session requested by a caller whom an identity provider has authenticated,
// expressed as the equivalent AssumeRole request.
type providerSession struct {
	*wire.AssumeRoleRequest
	maxSeconds int // the provider's limit on the duration, or 0 for no limit
}

// newProviderSession merges the provider's claims into the caller's request. The claims must pass
// AssumeRole's validation.
func newProviderSession(claims *webidentity.Session, in *wire.AssumeRoleRequest) (*providerSession, error) {
	form := url.Values{"RoleArn": {in.RoleArn}, "RoleSessionName": {in.RoleSessionName}}
	for i, t := range claims.Tags {
		member := "Tags.member." + strconv.Itoa(i+1)
		form.Set(member+".Key", t.Key)
		form.Set(member+".Value", t.Value)
	}
	for i, key := range claims.Transitive {
		form.Set("TransitiveTagKeys.member."+strconv.Itoa(i+1), key)
	}
	if claims.SourceIdentity != "" {
		form.Set("SourceIdentity", claims.SourceIdentity)
	}
	out := new(wire.AssumeRoleRequest)
	err := out.Decode([]byte(form.Encode()))
	if err == nil {
		err = checkAssumeRole(out)
	}
	if err != nil {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: "The claims about the session are invalid: " + err.Error()}
	}
	out.Policy, out.PolicyArns, out.MinimumSessionTokenSize, out.DurationSeconds = in.Policy, in.PolicyArns, in.MinimumSessionTokenSize, in.DurationSeconds
	return &providerSession{out, claims.Seconds}, nil
}

// recordClaims adds the provider's claims about the session to the audit record (AWS IAM: "Monitor
// session tags in CloudTrail").
func recordClaims(r *service.Request, requested *wire.AssumeRoleRequest) {
	p := &r.Record.RequestParameters
	if len(requested.Tags) > 0 {
		p.Object("principalTags", func(p *audit.Params) {
			for _, t := range requested.Tags {
				p.String(t.Key, t.Value)
			}
		})
	}
	p.Strings("transitiveTagKeys", requested.TransitiveTagKeys)
	p.OptString("sourceIdentity", requested.SourceIdentity)
}

// openProviderSession creates the session if the role's trust policy allows the action. No other
// policy is consulted. claims resolves the condition keys that come from the provider.
func (a *api) openProviderSession(
	r *service.Request, action string, requested *providerSession, claims func(key string) []string,
) (*wire.AssumeRoleResponse, error) {
	if err := r.CheckNotBlocked(); err != nil {
		return nil, err
	}
	in := requested.AssumeRoleRequest
	role, ok := r.Role(in.RoleArn)
	if !ok {
		return nil, r.RoleDenied(action, in.RoleArn)
	}
	actions := []string{action}
	if len(in.Tags) > 0 {
		actions = append(actions, "sts:TagSession")
	}
	if in.SourceIdentity != nil {
		actions = append(actions, "sts:SetSourceIdentity")
	}
	conditions := func(key string) []string {
		if values := roleConditions(in, key); values != nil {
			return values
		}
		return claims(key)
	}
	for _, action := range actions {
		if err := r.AuthorizeRole(action, role, conditions); err != nil {
			return nil, err
		}
	}
	r.Record.Resources = []audit.Resource{{Account: role.Account, ARN: role.ARN()}}
	// Requesting more than the role's maximum duration fails, even if the provider's limit would
	// shorten it.
	seconds, err := roleSeconds(r, role, in.DurationSeconds)
	if err != nil {
		return nil, err
	}
	if requested.maxSeconds != 0 {
		in.DurationSeconds = new(min(seconds, requested.maxSeconds))
	}
	made, err := a.openSession(r, role, in)
	if err == nil {
		r.Record.ResponseElements.OptString("sourceIdentity", made.SourceIdentity)
	}
	return made, err
}
