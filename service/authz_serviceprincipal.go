package service

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A service that uses keys on behalf of its users is a role of the operator account with the tag
// kmsd:service. A session of that role with the tag kmsd:account calls KMS on behalf of that
// account. The caller is then the service principal <name>.amazonaws.com, and has neither its
// role's permissions nor those of anyone in the account. The service's name is read from the role
// in the call's View, and the account from the sealed session token, so a request can change
// neither. Without the tag kmsd:account, and for all other APIs, the session is an ordinary session
// of the operator account.
//
// Trust: anyone who can tag roles of the operator account, or assume such a role with session tags,
// can call as the service for any account. Only the operator should have these permissions.

// resolveService sets p.Service if the session belongs to a service role. It reports false if the
// session's tags name an inactive account or an invalid source. Such a call must be rejected, not
// treated as a call by the operator account.
func resolveService(view *fsm.View, role *fsm.Identity, p *awstypes.Principal) bool {
	name := role.Service()
	if name == "" || role.Account != view.Meta().OperatorAccount {
		return true
	}
	s, tagged := awstypes.Service{Name: name, Operator: role.Account, Session: p.ARN}, map[string]bool{}
	for _, tag := range p.Session.Tags {
		tagged[tag.Key] = true
		switch tag.Key {
		case awstypes.CallerTag:
			s.Caller = tag.Value
		case awstypes.SourceARNTag:
			s.SourceARN = tag.Value
		case awstypes.SourceAccountTag:
			s.SourceAccount = tag.Value
		}
	}
	if !tagged[awstypes.CallerTag] {
		return !tagged[awstypes.SourceARNTag] && !tagged[awstypes.SourceAccountTag]
	}
	_, isARN := awstypes.ParseARN(s.SourceARN)
	p.Service = &s
	return accountActive(view, s.Caller) && isARN == tagged[awstypes.SourceARNTag] && awstypes.ValidAccount(s.SourceAccount) == tagged[awstypes.SourceAccountTag]
}

// CheckServiceTags rejects session tags with which no call would succeed: tags on a service role's
// session that name an inactive account or an invalid source.
func (r *Request) CheckServiceTags(role *fsm.Identity, tags []awstypes.SessionTag) error {
	if !resolveService(r.View, role, &awstypes.Principal{Session: &awstypes.Session{Tags: tags}}) {
		return invalid("The session tag kmsd:account must name an active account, kmsd:source-arn an ARN and kmsd:source-account an account; the latter two need the first.")
	}
	return nil
}

// caller returns the principal to authorize for a call that p signed. For KMS calls, a session of a
// service role is the service principal.
func (c *Call) caller(p awstypes.Principal) awstypes.Principal {
	if p.Service == nil || c.Service != kmsService {
		return p
	}
	return p.AsService(c.Region)
}

// serviceKey returns the values of a global condition key, named without "aws:", for a call by a
// service. decided is false if the key has the same values as for any other caller. A service has
// no ARN, ID, tags or address. Otherwise the operator could satisfy conditions meant for an
// account's principals by giving the service role matching attributes (AWS IAM: "AWS global
// condition context keys", properties of the principal).
func serviceKey(s *awstypes.Service, name string) (values []string, decided bool) {
	switch name {
	case "principalisawsservice":
		return []string{"true"}, true
	case "principalservicename":
		return []string{s.Principal()}, true
	case "principalservicenameslist":
		return []string{s.Principal(), s.Via()}, true
	case "sourcearn":
		return optionalValue(s.SourceARN), true
	case "sourceaccount":
		return optionalValue(s.SourceAccount), true
	case "useragent":
		return []string{s.Principal()}, true
	case "viaawsservice", "securetransport", "currenttime", "epochtime", "requestedregion", "resourceaccount":
		return nil, false
	}
	return nil, true
}
