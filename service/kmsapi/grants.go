package kmsapi

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func (a *api) createGrant(_ context.Context, r *service.Request, in *wire.CreateGrantRequest) (fsm.Args, *wire.CreateGrantResponse, error) {
	key := &r.Keys[0]
	grant, err := newGrant(r, key, in)
	if err != nil {
		return nil, nil, err
	}
	if has, ok := r.View.NamedGrant(grant); ok {
		grant.ID, grant.Created = has.ID, has.Created
	} else if isTrue(in.DryRun) && r.View.FullOfGrants(key.Region, key.ID) {
		return nil, nil, errGrantQuota
	}
	out, err := a.grantResponse(r, key.Key, grant.ID)
	return fsm.CreateGrant{Grant: *grant}, out, err
}

// errGrantQuota is the error for a dry run of CreateGrant on a key that has reached its grant
// quota. For real calls, the state machine enforces the quota.
var errGrantQuota = &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: "You have exceeded the number of grants allowed for this KMS key."}

// newGrant builds the requested grant, with a new ID.
func newGrant(r *service.Request, key *service.Key, in *wire.CreateGrantRequest) (*fsm.Grant, error) {
	g := &fsm.Grant{
		Account: key.Account, Region: key.Region, KeyID: key.ID, ID: newGrantID(), Created: r.Now, Name: text(in.Name), Issuer: r.Principal.Account,
		GranteeService: text(in.GranteeServicePrincipal), RetiringService: text(in.RetiringServicePrincipal), Operations: operationsOf(in),
	}
	can := key.Spec.GrantOperations(key.Usage)
	for _, name := range in.Operations {
		if !can.Has(awstypes.GrantOperation(name)) {
			return nil, invalid(name + " is not supported for this key")
		}
	}
	var pairs map[string]string
	g.Constraint, pairs = contextConstraint(in.Constraints)
	if g.Constraint != fsm.ContextUnconstrained && key.Spec != awstypes.SymmetricDefault {
		return nil, invalid("Encryption context constraints are valid for symmetric encryption KMS keys only.")
	}
	g.Context, g.SourceARN = service.ContextPairs(pairs), sourceConstraint(in.Constraints)
	for _, p := range []struct {
		sent *string
		to   *string
	}{{in.GranteePrincipal, &g.Grantee}, {in.RetiringPrincipal, &g.Retiring}} {
		if p.sent == nil {
			continue
		}
		var err error
		if *p.to, err = service.BindPrincipal(r.View, *p.sent); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// newGrantID returns 64 random hexadecimal digits.
func newGrantID() string {
	var b [32]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

func operationsOf(in *wire.CreateGrantRequest) (ops awstypes.GrantOperations) {
	for _, name := range in.Operations {
		ops |= awstypes.GrantOperation(name)
	}
	return ops
}

// contextConstraint is the new grant's constraint on the encryption context. A map without
// pairs counts as absent.
func contextConstraint(c *wire.GrantConstraints) (fsm.GrantConstraint, map[string]string) {
	switch {
	case c == nil:
	case len(c.EncryptionContextEquals) > 0:
		return fsm.ContextEquals, c.EncryptionContextEquals
	case len(c.EncryptionContextSubset) > 0:
		return fsm.ContextSubset, c.EncryptionContextSubset
	}
	return fsm.ContextUnconstrained, nil
}

func sourceConstraint(c *wire.GrantConstraints) string {
	if c == nil {
		return ""
	}
	return text(c.SourceArn)
}

// grantResponse builds the response to CreateGrant.
func (a *api) grantResponse(r *service.Request, key *fsm.Key, grantID string) (*wire.CreateGrantResponse, error) {
	token, err := r.NewGrantToken(a.Keyring, key, grantID)
	if err != nil {
		return nil, err
	}
	r.Record.ResponseElements.String("grantId", grantID)
	r.Record.ResponseElements.String("keyId", key.ARN())
	return &wire.CreateGrantResponse{GrantId: &grantID, GrantToken: &token}, nil
}

// createdGrant rebuilds the response for a retry of a CreateGrant that was already applied.
func (a *api) createdGrant(r *service.Request, once *fsm.IdempotencyRecord) (*wire.CreateGrantResponse, error) {
	if len(once.IDs) != 2 {
		return nil, fmt.Errorf("kmsd: exactly-once entry of CreateGrant has %d ids", len(once.IDs))
	}
	key, ok := r.View.Key(r.Region, once.IDs[0])
	if !ok {
		return nil, awstypes.ErrOutcomeUnknown
	}
	r.Record.Resources = []audit.Resource{{Account: key.Account, ARN: key.ARN()}}
	return a.grantResponse(r, key, once.IDs[1])
}

// granteeOrder binds a marker to the order of fsm.Grant.GranteeKey. Nodes of f8cddcc2 refuse a
// marker without it.
const granteeOrder = "\x00order 2"

func listGrants(_ context.Context, r *service.Request, in *wire.ListGrantsRequest) (*wire.ListGrantsResponse, error) {
	if err := forServices(r, "GranteeServicePrincipal", in.GranteeServicePrincipal); err != nil {
		return nil, err
	}
	key, id, grantee := &r.Keys[0], text(in.GrantId), text(in.GranteeServicePrincipal)
	if in.GranteePrincipal != nil {
		var err error
		if grantee, err = service.BindListed(r.View, *in.GranteePrincipal); err != nil {
			return nil, err
		}
	}
	page := page{operation: "ListGrants", owner: key.Region + "/" + key.ID + "/" + id + "/" + grantee}
	if grantee != "" {
		page.owner += granteeOrder
	}
	after, err := page.after(in.Marker)
	if err != nil {
		return nil, err
	}
	most := limit(in.Limit, 50, 100)
	switch {
	case id != "":
		grant, ok := r.View.Grant(key.Region, key.ID, id)
		if !ok || grantee != "" && grant.GranteeName() != grantee {
			return grantList(r, page, nil, false, nil), nil
		}
		return grantList(r, page, []*fsm.Grant{grant}, false, nil), nil
	case grantee != "":
		grants, more := r.View.ListGranteeGrants(key.Region, key.ID, grantee, after, most)
		return grantList(r, page, grants, more, (*fsm.Grant).GranteeKey), nil
	}
	grants, more := r.View.ListGrants(key.Region, key.ID, after, most)
	return grantList(r, page, grants, more, func(g *fsm.Grant) string { return g.ID }), nil
}

// listRetirableGrants lists grants on keys of all accounts that are not closed.
func listRetirableGrants(_ context.Context, r *service.Request, in *wire.ListRetirableGrantsRequest) (*wire.ListGrantsResponse, error) {
	retiring, err := retiringPrincipal(r, in)
	if err != nil {
		return nil, err
	}
	page := page{operation: "ListRetirableGrants", owner: r.Region + "/" + retiring}
	if r.Principal.IsService() {
		page.owner += "/" + r.Principal.Account
	}
	after, err := page.after(in.Marker)
	if err != nil {
		return nil, err
	}
	grants, more := r.View.ListRetirableGrants(r.Region, retiring, after, limit(in.Limit, 50, 100))
	return grantList(r, page, grants, more, (*fsm.Grant).RetiringKey), nil
}

// retiringPrincipal returns the principal that the call names, in the form in which grants store
// it.
func retiringPrincipal(r *service.Request, in *wire.ListRetirableGrantsRequest) (string, error) {
	if in.RetiringPrincipal == nil {
		return text(in.RetiringServicePrincipal), forServices(r, "RetiringServicePrincipal", in.RetiringServicePrincipal)
	}
	retiring, err := service.BindPrincipal(r.View, *in.RetiringPrincipal)
	if arn, _ := awstypes.ParseARN(service.ShowPrincipal(r.View, retiring)); err == nil && arn.Account != r.Principal.Account {
		err = service.NoPrincipal(*in.RetiringPrincipal)
	}
	isSessionID := iam.IsUniqueID(*in.RetiringPrincipal) && strings.Contains(*in.RetiringPrincipal, ":")
	if err != nil && isSessionID { // another account's role must look like a deleted one
		err = &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The principal " + *in.RetiringPrincipal + " does not exist."}
	}
	return retiring, err
}

// grantList renders a page of grants. It omits grants on keys of closed accounts. When a service
// lists its retirable grants, it also omits those on keys outside the account for which the service
// calls. cursor returns a grant's sort key in the list.
func grantList(r *service.Request, page page, grants []*fsm.Grant, more bool, cursor func(*fsm.Grant) string) *wire.ListGrantsResponse {
	out := &wire.ListGrantsResponse{Grants: make([]wire.GrantListEntry, 0, len(grants)), Truncated: &more}
	ofOne := page.operation == "ListRetirableGrants" && r.Principal.IsService()
	var budget service.PageLimit
	for i, g := range grants {
		if r.Active(g.Account) && (!ofOne || g.Account == r.Principal.Account) {
			entry := grantEntry(r, g)
			fits := budget.Take(entry)
			if !fits {
				grants, more = grants[:i], true
				break
			}
			out.Grants = append(out.Grants, entry)
		}
	}
	if more {
		out.NextMarker = page.marker(cursor(grants[len(grants)-1]))
	}
	return out
}

func grantEntry(r *service.Request, g *fsm.Grant) wire.GrantListEntry {
	entry := wire.GrantListEntry{
		KeyId: new(awstypes.KeyARN(g.Region, g.Account, g.KeyID)), GrantId: &g.ID, Name: &g.Name, CreationDate: new(time.UnixMilli(g.Created).UTC()),
		IssuingAccount: new(awstypes.RootARN(g.Issuer)), Operations: g.Operations.Names(), Constraints: constraintsOf(g),
	}
	for _, p := range []struct {
		of string
		to **string
	}{
		{service.ShowPrincipal(r.View, g.Grantee), &entry.GranteePrincipal}, {service.ShowPrincipal(r.View, g.Retiring), &entry.RetiringPrincipal},
		{g.GranteeService, &entry.GranteeServicePrincipal}, {g.RetiringService, &entry.RetiringServicePrincipal},
	} {
		if p.of != "" {
			*p.to = &p.of
		}
	}
	return entry
}

// constraintsOf returns a grant's constraints, or nil if it has none.
func constraintsOf(g *fsm.Grant) *wire.GrantConstraints {
	if g.Constraint == fsm.ContextUnconstrained && g.SourceARN == "" {
		return nil
	}
	c, pairs := new(wire.GrantConstraints), make(map[string]string, len(g.Context))
	for _, p := range g.Context {
		pairs[p.Name] = p.Value
	}
	switch g.Constraint {
	case fsm.ContextEquals:
		c.EncryptionContextEquals = pairs
	case fsm.ContextSubset:
		c.EncryptionContextSubset = pairs
	}
	if g.SourceARN != "" {
		c.SourceArn = &g.SourceARN
	}
	return c
}

func retireGrant(_ context.Context, r *service.Request, _ *wire.RetireGrantRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	r.Record.ResponseElements.String("keyId", key.ARN)
	r.Record.Additional.String("grantId", key.Grant.ID)
	return fsm.DeleteGrant{Account: key.Account, Region: key.Region, KeyID: key.ID, GrantID: key.Grant.ID}, nil, nil
}

func revokeGrant(_ context.Context, r *service.Request, in *wire.RevokeGrantRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	if _, ok := r.View.Grant(key.Region, key.ID, in.GrantId); !ok {
		return nil, nil, service.GrantNotFound(in.GrantId)
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	return fsm.DeleteGrant{Account: key.Account, Region: key.Region, KeyID: key.ID, GrantID: in.GrantId}, nil, nil
}
