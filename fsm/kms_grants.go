package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxGrants limits the grants on one key; no setting changes it (AWS: "Resource quotas", grants per
// KMS key).
const maxGrants = 50_000

// Grant lets a principal use a key (AWS KMS: "Grants in AWS KMS"). Principals are written as in a
// stored key policy: an account by its number, a user or role by its unique ID, a session as
// <role's ID>:<name>. Principals of accounts outside this cluster, and federated users, are written
// as ARNs.
type Grant struct {
	Versioned
	Account string `cbor:"1,keyasint"` // of the key
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	ID      string `cbor:"4,keyasint"` // 64 hexadecimal digits
	Created int64  `cbor:"5,keyasint"` // milliseconds since 1970
	Name    string `cbor:"6,keyasint,omitempty"`
	// Exactly one of Grantee and GranteeService is set, and at most one of Retiring and
	// RetiringService.
	Grantee         string `cbor:"7,keyasint,omitempty"`
	GranteeService  string `cbor:"8,keyasint,omitempty"`
	Retiring        string `cbor:"9,keyasint,omitempty"`
	RetiringService string `cbor:"10,keyasint,omitempty"`
	// Issuer is the account of the principal that created the grant.
	Issuer     string                   `cbor:"11,keyasint"`
	Operations awstypes.GrantOperations `cbor:"12,keyasint"`
	// Constraint says how the call's encryption context is compared with Context, which is
	// sorted by name.
	Constraint GrantConstraint `cbor:"13,keyasint,omitempty"`
	Context    []ContextPair   `cbor:"14,keyasint,omitempty"`
	// SourceARN is the aws:SourceArn that calls must have; empty if they need none.
	SourceARN string `cbor:"15,keyasint,omitempty"`
}

// GrantConstraint is the type of a grant's constraint on the encryption context.
type GrantConstraint uint8

// The kinds of constraints.
const (
	// ContextUnconstrained accepts any encryption context.
	ContextUnconstrained GrantConstraint = iota
	// ContextEquals requires exactly the grant's pairs.
	ContextEquals
	// ContextSubset requires the grant's pairs, and allows others.
	ContextSubset
)

// ContextPair is a pair of an encryption context.
type ContextPair struct {
	_     struct{} `cbor:",toarray"`
	Name  string
	Value string
}

// compare orders pairs by name, then by value.
func (p ContextPair) compare(q ContextPair) int {
	return cmp.Or(strings.Compare(p.Name, q.Name), strings.Compare(p.Value, q.Value))
}

func (g *Grant) appendID(dst []byte) []byte { return appendJoined(dst, g.Region, g.KeyID, g.ID) }

// GranteeName is the principal or service that the grant gives rights to.
func (g *Grant) GranteeName() string { return cmp.Or(g.Grantee, g.GranteeService) }

// retiring is the principal or service that may retire the grant; empty if it names none.
func (g *Grant) retiring() string { return cmp.Or(g.Retiring, g.RetiringService) }

func grantIndexEntries(rec record) []indexEntry {
	g := rec.(*Grant)
	key := g.Region + "/" + g.KeyID
	indexEntries := []indexEntry{
		{index: grantsByKey, owner: key, key: g.ID, weight: 1},
		{index: grantsByGrantee, owner: key + "/" + g.GranteeName(), key: g.GranteeKey()},
	}
	if g.retiring() != "" {
		indexEntries = append(indexEntries, indexEntry{index: grantsByRetiring, owner: g.Region + "/" + g.retiring(), key: g.RetiringKey()})
	}
	if g.Name != "" {
		indexEntries = append(indexEntries, indexEntry{index: grantsByName, owner: key, key: g.fingerprint()})
	}
	return indexEntries
}

// RetiringKey returns the grant's sort key in the index of grants by retiring principal.
func (g *Grant) RetiringKey() string { return g.KeyID + "/" + g.ID }

// fingerprint is the same for grants on a key that differ only in ID and date.
func (g *Grant) fingerprint() string {
	same := *g
	same.ModIndex, same.ID, same.Created = 0, "", 0
	var buf bytes.Buffer
	encode(&buf, &same)
	sum := sha256.Sum256(buf.Bytes())
	return string(sum[:])
}

// check refuses an invalid grant.
func (g *Grant) check() error {
	switch {
	case !awstypes.ValidAccount(g.Issuer) || !validGrantID(g.ID) || g.ModIndex != 0:
		return errors.New("a grant without a valid id and issuer, or that has an index")
	case g.Operations == 0 || !awstypes.AllGrantOperations.Has(g.Operations):
		return errors.New("a grant of no operation, or of one that there is not")
	case (g.Grantee == "") == (g.GranteeService == "") || g.Retiring != "" && g.RetiringService != "":
		return errors.New("a grant with several grantees or retiring principals, or none to have it")
	case g.Constraint > ContextSubset || g.Constraint == ContextUnconstrained && len(g.Context) > 0:
		return errors.New("a grant whose constraint is none of this build's")
	case g.Constraint == ContextSubset && len(g.Context) == 0:
		return errors.New("a grant whose constraint demands nothing")
	}
	for i := 1; i < len(g.Context); i++ {
		if g.Context[i-1].Name >= g.Context[i].Name {
			return errors.New("a grant whose pairs are not in order")
		}
	}
	return checkKeyRef(g.Account, g.Region, g.KeyID)
}

// grantIDLength is the length of a grant's ID, in hexadecimal digits.
const grantIDLength = 64

func validGrantID(id string) bool {
	return len(id) == grantIDLength && strings.Trim(id, "0123456789abcdef") == ""
}

// CreateGrant creates a grant. The leader generated the ID. If it is taken, or another grant has
// the same name and parameters, the command conflicts. If the grant exists already, with this ID
// and these parameters, nothing changes.
type CreateGrant struct {
	Grant Grant `cbor:"1,keyasint"`
}

func (CreateGrant) command() (Type, uint8) { return TypeCreateGrant, 1 }

func (c CreateGrant) check() error { return c.Grant.check() }

func createGrant(t *txn, c *CreateGrant) (*awstypes.Error, error) {
	g := &c.Grant
	k, refusal := t.key(g.Account, g.Region, g.KeyID)
	if refusal == nil {
		refusal = refuseGrant(k)
	}
	if refusal != nil {
		return refusal, nil
	}
	t.createdIDs = []string{g.KeyID, g.ID}
	has, _ := t.state.get(tableGrants, g.Region, g.KeyID, g.ID).(*Grant)
	named := t.state.namedGrant(g)
	switch {
	case has != nil && g.Name != "" && named == has:
		return nil, nil
	case has != nil || named != nil:
		t.conflict = true
		return nil, nil
	case t.state.grants(g.Region, g.KeyID) >= maxGrants:
		return errGrantQuota(), nil
	}
	t.put(tableGrants, g)
	return nil, nil
}

// refuseGrant refuses a key whose state or type allows no new grants.
func refuseGrant(k *Key) *awstypes.Error {
	if k.State == awstypes.Disabled {
		return &awstypes.Error{Code: awstypes.CodeDisabled, Message: k.ARN() + " is disabled."}
	}
	return refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion, awstypes.PendingImport, awstypes.Creating)
}

func errGrantQuota() *awstypes.Error {
	return limitExceeded("You have exceeded the number of grants allowed for this KMS key.")
}

// grants counts a key's grants.
func (r *root) grants(region, keyID string) int {
	if o, _ := r.owned(grantsByKey, region, keyID); o != nil {
		return o.weight
	}
	return 0
}

// namedGrant returns the grant that has the name of g and all of its parameters, nil
// without one.
func (r *root) namedGrant(g *Grant) *Grant {
	if g.Name == "" {
		return nil
	}
	o, _ := r.owned(grantsByName, g.Region, g.KeyID)
	if o == nil {
		return nil
	}
	rec, _ := o.tree.Get(g.fingerprint())
	found, _ := rec.(*Grant)
	return found
}

// DeleteGrant implements RetireGrant and RevokeGrant. It works in every key state.
type DeleteGrant struct {
	Account string `cbor:"1,keyasint"` // of the key
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	GrantID string `cbor:"4,keyasint"`
}

func (DeleteGrant) command() (Type, uint8) { return TypeDeleteGrant, 1 }

func (c DeleteGrant) check() error {
	if !validGrantID(c.GrantID) {
		return errors.New("not a grant's id")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func deleteGrant(t *txn, c *DeleteGrant) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	g, ok := t.state.get(tableGrants, k.Region, k.ID, c.GrantID).(*Grant)
	if !ok {
		return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Grant ID " + c.GrantID + " not found"}, nil
	}
	t.drop(tableGrants, g)
	return nil, nil
}

// Grant returns a grant on a key.
func (v *View) Grant(region, keyID, grantID string) (*Grant, bool) {
	g, ok := v.get(tableGrants, region, keyID, grantID).(*Grant)
	if !ok || g.KeyID != keyID || g.ID != grantID {
		return nil, false
	}
	return g, true
}

// NamedGrant returns the grant that has the name of g and all of its parameters: the two differ
// only in ID and date. If it finds none, there may be one when the command is applied; Apply checks
// that.
func (v *View) NamedGrant(g *Grant) (*Grant, bool) {
	found := v.root.namedGrant(g)
	if found == nil {
		_, mod := v.root.owned(grantsByName, g.Region, g.KeyID)
		v.raiseMaxIndex(mod)
		return nil, false
	}
	return v.Grant(found.Region, found.KeyID, found.ID)
}

// FullOfGrants reports whether the key has reached its grant quota.
func (v *View) FullOfGrants(region, keyID string) bool {
	_, mod := v.root.owned(grantsByKey, region, keyID)
	v.raiseMaxIndex(mod)
	return v.root.grants(region, keyID) >= maxGrants
}

// ListGrants returns up to limit grants on a key whose IDs follow after, in ascending order, and
// whether more follow.
func (v *View) ListGrants(region, keyID, after string, limit int) ([]*Grant, bool) {
	found, more := v.page(grantsByKey, after, limit, region, keyID)
	return cast[*Grant](found), more
}

// ListGranteeGrants is like ListGrants, but returns only the grants of one grantee or service,
// sorted by GranteeKey.
func (v *View) ListGranteeGrants(region, keyID, grantee, after string, limit int) ([]*Grant, bool) {
	found, more := v.page(grantsByGrantee, after, limit, region, keyID, grantee)
	return cast[*Grant](found), more
}

// ListRetirableGrants returns up to limit grants in a Region that have the given retiring
// principal, sorted by RetiringKey, and whether more follow.
func (v *View) ListRetirableGrants(region, retiring, after string, limit int) ([]*Grant, bool) {
	found, more := v.page(grantsByRetiring, after, limit, region, retiring)
	return cast[*Grant](found), more
}

// SortContext sorts the pairs of an encryption context into the order in which grants store them.
func SortContext(pairs []ContextPair) { slices.SortFunc(pairs, ContextPair.compare) }
