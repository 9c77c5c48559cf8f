package service

import (
	"cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// GrantRef identifies the grant that a call retires, either by a token or by its ID together with
// the call's key.
type GrantRef struct{ ID, Token string }

// grantFinder finds the grants for one call's decision (iam.issuedGrants). It is owned by its
// Request.
type grantFinder struct {
	c *conditions
	// query describes the grant that would allow the call. It is valid once hasQuery is set.
	query    fsm.GrantQuery
	hasQuery bool
}

// Find implements iam.Grants. The root user also holds the grants to its account.
func (g *grantFinder) Find(toAccount bool) string {
	p := &g.c.r.Principal
	switch {
	case p.IsService():
		return g.heldByService(p.Service, toAccount)
	case toAccount:
		return g.held(p.Account, "")
	case p.Type == awstypes.PrincipalRoot:
		return ""
	}
	id := g.held(p.BoundName(), "")
	if id == "" {
		id = g.held(p.RoleID, "")
	}
	return id
}

// FindOwn implements iam.issuedGrants.
func (g *grantFinder) FindOwn(toRole bool) string {
	p := &g.c.r.Principal
	switch {
	case p.IsService(), p.Type == awstypes.PrincipalRoot:
		return ""
	case toRole:
		return g.held(p.RoleID, p.Account)
	}
	return g.held(p.BoundName(), p.Account)
}

// heldByService is like Find, for a service. A service holds the grants that name it, but not those
// to its role or to an account.
func (g *grantFinder) heldByService(s *awstypes.Service, toAccount bool) string {
	if toAccount {
		return ""
	}
	return cmp.Or(g.held(s.Principal(), ""), g.held(s.Via(), ""))
}

// held returns the ID of a grant to the grantee that matches the query. Unless issuer is empty,
// that account must have created the grant.
func (g *grantFinder) held(grantee, issuer string) string {
	if grantee == "" { // the RoleID of a caller without a role
		return ""
	}
	if p := g.c.r.permission; p != nil && !p.block.HasGrants(p.at) {
		return ""
	}
	if !g.hasQuery {
		g.query, g.hasQuery = *g.c.query(), true
		source := g.c.source()
		if g.query.Operations.Has(awstypes.GrantCreateGrant) && g.query.Source != source {
			source = "" // a delegated grant must keep its source
		}
		g.query.Source = source
	}
	g.query.Issuer = issuer
	if found, ok := g.c.r.View.FindGrant(g.c.key.Region, g.c.key.ID, grantee, &g.query); ok {
		return found.ID
	}
	return ""
}

// ContextPairs converts an encryption context to the sorted form that grants store.
func ContextPairs(context map[string]string) []fsm.ContextPair {
	if len(context) == 0 {
		return nil
	}
	pairs := make([]fsm.ContextPair, 0, len(context))
	for name, value := range context {
		pairs = append(pairs, fsm.ContextPair{Name: name, Value: value})
	}
	fsm.SortContext(pairs)
	return pairs
}

// source returns aws:SourceArn, which a grant can require.
func (c *conditions) source() string {
	const key = "aws:sourcearn"
	values := c.values(key)
	if h := c.r.simulated; h != nil {
		values = h.given[key]
	}
	if len(values) != 1 {
		return ""
	}
	return values[0]
}

// resolveGrant finds the grant that a call retires, and its key. If a grant named by ID does not
// exist, authorization produces the error. If a token's grant does not exist, resolveGrant does.
func (r *Request) resolveGrant(rule *keyRule, in any) (key Key, err error) {
	ref := rule.retires(in)
	if ref.Token == "" {
		key, err = r.resolveKey(rule, in)
		if err == nil && key.Key != nil {
			key.Grant, _ = r.View.Grant(key.Region, key.ID, ref.ID)
		}
		return key, err
	}
	grant, err := r.tokenGrant(ref.Token)
	if err != nil || grant.Region != r.Region {
		return Key{}, errOr(err, errGrantToken)
	}
	rec, ok := r.View.Key(grant.Region, grant.KeyID)
	if !ok {
		panic("kmsd: a grant without a key")
	}
	return Key{Key: rec, ARN: rec.ARN(), Grant: grant, byToken: true}, nil
}

func errOr(err, other error) error {
	if err == nil {
		return other
	}
	return err
}

// GrantNotFound returns the error for a grant ID that the key does not have.
func GrantNotFound(id string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Grant ID " + id + " not found"}
}

// Active reports whether the account exists and is not closed.
func (r *Request) Active(account string) bool { return accountActive(r.View, account) }

// authorizeRetire checks that the caller may retire the grant. Callers from other accounts do not
// learn whether it exists.
func (s *Service) authorizeRetire(r *Request, rule *keyRule, key *Key, in any) error {
	switch {
	case key.Grant == nil && key.Account == r.Principal.Account:
		return GrantNotFound(rule.retires(in).ID)
	case key.Grant == nil:
		r.resourceMissing = true
		return r.denied(rule, key, opaqueReason)
	}
	decision, err := s.decideKey(r, rule, key, in)
	if err != nil || decision.Allowed {
		return err
	}
	shown := *key
	shown.byToken = key.byToken && !r.retirer(key).Named // a principal of the grant may learn its key, and the reason
	return r.keyDenial(rule, &shown, decision)
}

// retirer returns the caller's relation to a grant on a key. If there is no grant, only ownership
// of the key counts, which applies to all its grants.
func (r *Request) retirer(key *Key) iam.Retirer {
	p, g := &r.Principal, key.Grant
	if p.IsService() {
		return retiringService(p.Service, g)
	}
	is := iam.Retirer{Account: p.Account == key.Account}
	if g == nil {
		return is
	}
	named := []string{g.Retiring}
	if g.Operations.Has(awstypes.GrantRetireGrant) {
		named = append(named, g.Grantee)
	}
	is.Account = is.Account || p.Account == g.Issuer
	is.Issuer = g.Issuer
	for _, name := range named {
		is.Account = is.Account || name == p.Account
		is.Itself = is.Itself || name == p.BoundName() && p.Type != awstypes.PrincipalRoot
		is.Named = is.Named || is.Itself || p.RoleID != "" && name == p.RoleID
	}
	return is
}

// retiringService is like retirer, for a service. A grant can name a service, but a service belongs
// to no account.
func retiringService(s *awstypes.Service, g *fsm.Grant) iam.Retirer {
	if g == nil {
		return iam.Retirer{}
	}
	return iam.Retirer{Named: s.Is(g.RetiringService) || g.Operations.Has(awstypes.GrantRetireGrant) && s.Is(g.GranteeService)}
}
