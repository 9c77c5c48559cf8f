package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// CheckAssumes refuses root users and federated users, because they may assume no role (AWS
// STS: AssumeRole, GetFederationToken).
func (r *Request) CheckAssumes() error {
	switch r.Principal.Type {
	case awstypes.PrincipalRoot:
		return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Roles may not be assumed by root accounts."}
	case awstypes.PrincipalFederated:
		return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Roles may not be assumed by federated users."}
	}
	return nil
}

// CheckIdentityToken rejects federated users, because no policy can allow them GetWebIdentityToken.
func (r *Request) CheckIdentityToken() error {
	if r.Principal.Type != awstypes.PrincipalFederated {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Cannot call GetWebIdentityToken with the credentials of a federated user"}
}

// AccountActive reports whether an account exists and is not closed.
func (r *Request) AccountActive(id string) bool { return accountActive(r.View, id) }

// Role returns the role of an active account by its ARN.
func (r *Request) Role(text string) (*fsm.Identity, bool) {
	arn, ok := awstypes.ParseARN(text)
	if !ok || arn.Service != "iam" || !strings.HasPrefix(arn.Resource, "role/") {
		return nil, false
	}
	role, ok := identityNamed(r.View, arn.Account, fsm.KindRole, arn.Resource)
	if !ok || role.ARN() != text || !accountActive(r.View, arn.Account) {
		return nil, false
	}
	return role, true
}

// AuthorizeRole checks an STS action on a role against the role's trust policy, and against the
// caller's policies if the trust policy names an account (AWS STS: AssumeRole). own supplies the
// condition keys that come from the call. It returns AccessDeniedException if the action is not
// allowed.
func (r *Request) AuthorizeRole(action string, role *fsm.Identity, own func(key string) []string) error {
	decision, err := r.service.decideRole(r, action, role, own)
	if err != nil || decision.Allowed {
		return err
	}
	return r.RoleDenied(action, role.ARN())
}

func (s *Service) decideRole(r *Request, action string, role *fsm.Identity, own func(key string) []string) (iam.Decision, error) {
	subject, err := s.subject(r)
	if err != nil {
		return iam.Decision{}, err
	}
	res := r.IdentityResource(role)
	res.Policy, res.typ, res.owner = role.Trust, roleType, role.Account
	trust, err := s.resourcePolicy(r, &res)
	if err != nil {
		return iam.Decision{}, err
	}
	if r.Principal.IsExternalIdentity() {
		own = withoutForeignKeys(own, r.Principal.Web, trust)
	}
	return res.evaluate(subject, r.prepare(action, &res, own), trust), nil
}

// withoutForeignKeys keeps a token's claims from passing for those of another provider that the trust policy names,
// even if the account does not have that provider any more.
func withoutForeignKeys(own func(key string) []string, web *awstypes.WebIdentity, trust *iam.Policy) func(key string) []string {
	longer := slices.DeleteFunc(trust.OpenIDProviders(), func(url string) bool { return len(url) <= len(web.URL()) })
	if len(longer) == 0 {
		return own
	}
	return func(key string) []string {
		values := own(key)
		if _, ok := web.Key(key); ok && len(values) > 0 && web.Ambiguous(key, longer) {
			return iam.Unknowable
		}
		return values
	}
}

// RoleDenied returns the error for a denied STS action on a role. It does not reveal whether the
// role exists.
func (r *Request) RoleDenied(action, arn string) error {
	if r.Principal.IsExternalIdentity() {
		return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Not authorized to perform " + action}
	}
	return r.notAuthorized(action, " on resource: "+arn)
}
