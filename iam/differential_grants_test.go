package iam_test

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// heldGrants gives the evaluator under test the grants of a naiveSubject. A grant's id is its grantee.
type heldGrants struct{ naiveSubject }

func (h heldGrants) find(to, issuer string) string {
	if slices.ContainsFunc(h.grants, func(g naiveGrant) bool { return g.to == to && (issuer == "" || g.issuer == issuer) }) {
		return to
	}
	return ""
}

func (h heldGrants) Find(toAccount bool) string {
	switch {
	case toAccount:
		return h.find(h.who.Account, "")
	case h.who.Type == awstypes.PrincipalRoot:
		return ""
	}
	return h.find(h.who.BoundName(), "") + h.find(h.who.RoleID, "")
}

func (h heldGrants) FindOwn(toRole bool) string {
	switch {
	case toRole:
		return h.find(h.who.RoleID, h.who.Account)
	case h.who.Type == awstypes.PrincipalRoot:
		return ""
	}
	return h.find(h.who.BoundName(), h.who.Account)
}

// retirer is what the caller is to the only grant.
func (h heldGrants) retirer() iam.Retirer {
	g, p := h.grants[0], h.who
	return iam.Retirer{
		Named: h.Find(false) != "", Itself: g.to == p.BoundName() && p.Type != awstypes.PrincipalRoot, Issuer: g.issuer,
		Account: p.Account == accountA || p.Account == g.issuer || p.Account == g.to,
	}
}

// grantCaller returns a caller of any kind, of the key's account or of another.
func (g *generator) grantCaller(t *testing.T) *awstypes.Principal {
	account := g.pick(accountA, accountB)
	var p *awstypes.Principal
	switch g.IntN(7) {
	case 0:
		return root(account).Principal
	case 1, 2:
		p = user(t).Principal
	case 3:
		p = &awstypes.Principal{Type: awstypes.PrincipalFederated, UniqueID: account + ":bob", ARN: awstypes.FederatedARN(account, "bob")}
	default:
		p = session(t).Principal
	}
	p.Account = account
	return p
}

// plainPolicy mostly returns a policy that allows everything or nothing of KMS, because few
// random ones allow a given call.
func (g *generator) plainPolicy() string {
	if g.IntN(4) == 0 {
		return g.policy(nil)
	}
	return allow(g.pick("kms:*", "s3:*"), "*")
}

// grantSubject returns a caller with policies of all kinds, and with grants that mostly name it.
func (g *generator) grantSubject(t *testing.T, grants int) naiveSubject {
	n := naiveSubject{who: g.grantCaller(t)}
	if g.IntN(2) == 0 {
		n.identity = []string{g.plainPolicy()}
	}
	if g.IntN(3) == 0 {
		n.boundary = g.plainPolicy()
	}
	if g.IntN(2) == 0 {
		n.sessions = []string{g.plainPolicy()}
	}
	if g.IntN(10) == 0 {
		n.scopes = []string{g.plainPolicy()}
	}
	names := slices.Concat(identities(n.who), identities(n.who)[1:], []string{g.pick(accountA, accountB, otherID, roleID+":other")})
	for range grants {
		n.grants = append(n.grants, naiveGrant{to: g.pick(names...), issuer: g.pick(accountA, accountA, accountB, accountB, "333333333333")})
	}
	return n
}

// grantOutcomes must all occur in a run.
var grantOutcomes = []string{
	"use: allowed by grant", "use: denied by identity-based policy", "use: denied by session policy", "use: denied by permissions boundary",
	"retire: allowed by grant", "retire: denied by identity-based policy", "retire: denied by session policy", "retire: denied by permissions boundary",
}

// compareGrants decides twice whether a caller may use a key with grants, or retire one.
func (g *generator) compareGrants(t *testing.T, counts map[string]int) bool {
	key, ctx := iam.DefaultKeyPolicy(accountA), g.context()
	if g.IntN(3) == 0 {
		key = g.policy(g.principal)
	}
	var got iam.Decision
	kind, r, policy := "use", ctx.request(g.pick("kms:Decrypt", "kms:Encrypt")), parse(t, key, iam.KeyPolicy)
	n := g.grantSubject(t, 1+g.IntN(3))
	if g.IntN(3) == 0 {
		kind, r.Action, n.grants = "retire", "kms:RetireGrant", n.grants[:1]
		got = iam.AuthorizeRetire(n.subject(t), r, policy, heldGrants{n}.retirer())
	} else {
		r.Grants = heldGrants{n}
		got = iam.AuthorizeKey(n.subject(t), r, policy, true)
	}
	if want := n.decide(r.Action, key, accountA, ctx, true); got.Allowed != want {
		t.Errorf("got %+v, want allowed %t\ncaller %+v\naction %s\nkey policy %s\nits policies and grants %+v\ncontext %v", got, want, *n.who, r.Action, key, n, ctx)
		return false
	}
	if got.Allowed {
		counts[kind+": allowed by "+got.Ground.String()]++
	} else {
		counts[kind+": denied by "+got.Ground.String()]++
	}
	return true
}
