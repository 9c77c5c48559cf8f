package iam_test

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// This part of the naive evaluator combines the verdicts of policies into a decision.

// verdict is what a set of identity policies says.
func (c naiveCall) verdict(texts []string) (allow, deny bool) {
	for _, text := range texts {
		p := naiveParse(text)
		for _, s := range p.statements {
			if c.applies(p.version, s) {
				allow, deny = allow || s["Effect"] == "Allow", deny || s["Effect"] == "Deny"
			}
		}
	}
	return allow, deny
}

// identities are the principals that a caller is.
func identities(p *awstypes.Principal) (out []string) {
	out = append(out, p.Account)
	if p.Type != awstypes.PrincipalRoot {
		out = append(out, ownName(p))
	}
	if p.RoleID != "" {
		out = append(out, p.RoleID)
	}
	return out
}

// ownName is how policies and grants name the caller itself.
func ownName(p *awstypes.Principal) string {
	if p.Type == awstypes.PrincipalFederated {
		return p.ARN
	}
	return p.UniqueID
}

// listed returns which of the caller's identities an element lists; "*" is one that
// everybody has.
func listed(element any, who *awstypes.Principal) map[string]bool {
	out := map[string]bool{}
	var list []string
	if m, ok := element.(map[string]any); ok {
		list = listOf(m["AWS"])
	} else {
		list = listOf(element)
	}
	for _, v := range list {
		v = strings.TrimSuffix(strings.TrimPrefix(v, "arn:aws:iam::"), ":root")
		if v == "*" {
			out["*"] = true
		}
		for _, id := range identities(who) {
			if v == id {
				out[v] = true
			}
		}
	}
	return out
}

type naiveSubject struct {
	who                *awstypes.Principal
	identity, sessions []string
	boundary           string
	scopes             []string
	grants             []naiveGrant // on the key, for the action
}

// naiveGrant is a grant: whom it names, and the account that created it.
type naiveGrant struct{ to, issuer string }

// usable reports whether a grant allows the caller to act, if nothing denies. It follows the
// behavior observed in AWS. identity is true if an identity policy allows the action, and within if
// the boundary and the session policies do.
func (g naiveGrant) usable(who *awstypes.Principal, identity, within bool) bool {
	if !slices.Contains(identities(who), g.to) {
		return false
	}
	// A grant to an account delegates to that account's policies.
	if g.to == who.Account {
		return identity && within
	}
	// One account cannot give rights to another's principals without its consent.
	if g.issuer != who.Account {
		return identity && within
	}
	// A grant to one session or federated user passes the limits. One to a role or user does not.
	oneSession := strings.HasPrefix(g.to, "AROA") && strings.Contains(g.to, ":") || strings.Contains(g.to, ":federated-user/")
	return oneSession || within
}

// decide follows AWS IAM ("How AWS enforcement code logic evaluates requests to allow or
// deny access") and AWS KMS ("Key policies in AWS KMS"), sentence by sentence.
func (n naiveSubject) decide(action, keyPolicy, account string, ctx fixed, crossAccount bool) bool {
	c := naiveCall{who: n.who, action: action, resource: keyARN, ctx: ctx}
	iAllow, iDeny := c.verdict(n.identity)
	sAllow, sDeny := c.verdict(n.sessions)
	var bAllow, bDeny bool
	if n.boundary != "" {
		bAllow, bDeny = c.verdict([]string{n.boundary})
	}
	if iDeny || sDeny || bDeny {
		return false
	}
	for _, text := range n.scopes {
		if allow, deny := c.verdict([]string{text}); !allow || deny {
			return false
		}
	}
	limited := (n.boundary == "" || bAllow) && (len(n.sessions) == 0 || sAllow)
	root := n.who.Type == awstypes.PrincipalRoot
	var name, role, acct, anyone bool
	kc := c
	kc.inKey = true
	p := naiveParse(keyPolicy)
	for _, s := range p.statements {
		if !kc.applies(p.version, s) {
			continue
		}
		var hit map[string]bool
		if e, ok := s["Principal"]; ok {
			hit = listed(e, n.who)
		} else {
			in := listed(s["NotPrincipal"], n.who)
			out := !in["*"]
			if s["Effect"] == "Deny" {
				all := true
				for _, id := range identities(n.who) {
					all = all && in[id]
				}
				out = out && !all || n.boundary != ""
			} else {
				out = out && len(in) == 0
			}
			if out {
				hit = map[string]bool{"*": true}
			}
		}
		if len(hit) == 0 {
			continue
		}
		if s["Effect"] == "Deny" {
			return false
		}
		anyone = anyone || hit["*"]
		acct = acct || hit[n.who.Account]
		name = name || (!root && hit[ownName(n.who)])
		role = role || n.who.RoleID != "" && hit[n.who.RoleID]
	}
	direct := name || role && limited || anyone || acct && root
	iamAllow := (iAllow || root) && limited
	for _, g := range n.grants {
		if g.usable(n.who, iAllow || root, limited) {
			return true
		}
	}
	if action == "kms:RetireGrant" { // no Allow of the key's policy counts; the key's account and the issuer may delegate
		issued := slices.ContainsFunc(n.grants, func(g naiveGrant) bool { return g.issuer == n.who.Account })
		return (n.who.Account == account || issued) && iamAllow
	}
	if n.who.Account == account {
		return direct || acct && iAllow && limited
	}
	return crossAccount && (name || role || acct || anyone) && iamAllow
}
