package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// IdentityKind distinguishes users, groups and roles (AWS IAM: "IAM identities").
type IdentityKind uint8

// The kinds of identities.
const (
	KindUser  IdentityKind = 1
	KindGroup IdentityKind = 2
	KindRole  IdentityKind = 3
)

// noun is the kind's name in messages and ARNs.
func (k IdentityKind) noun() string {
	switch k {
	case KindUser:
		return "User"
	case KindGroup:
		return "Group"
	case KindRole:
		return "Role"
	}
	return "" // no command makes other kinds
}

// prefix returns the prefix of the kind's unique IDs.
func (k IdentityKind) prefix() string {
	switch k {
	case KindUser:
		return "AIDA"
	case KindGroup:
		return "AGPA"
	}
	return "AROA"
}

// Identity is a user, a group or a role.
type Identity struct {
	Versioned
	ID      string       `cbor:"1,keyasint"` // AIDA…, AGPA… or AROA…
	Kind    IdentityKind `cbor:"2,keyasint"`
	Account string       `cbor:"3,keyasint"`
	Name    string       `cbor:"4,keyasint"` // unique per account and kind, ignoring case
	Path    string       `cbor:"5,keyasint"` // starts and ends with a slash
	Created int64        `cbor:"6,keyasint"` // milliseconds since 1970
	Tags    []Tag        `cbor:"7,keyasint,omitempty"`
	// Boundary is the ARN of the managed policy that is the permissions boundary; empty for
	// none.
	Boundary string `cbor:"8,keyasint,omitempty"`
	// Inline are the inline policies, Attached the ARNs of managed policies.
	Inline   []InlinePolicy `cbor:"9,keyasint,omitempty"`
	Attached []string       `cbor:"10,keyasint,omitempty"`
	// Groups are the IDs of a user's groups.
	Groups []string `cbor:"11,keyasint,omitempty"`
	// Trust is the SHA-256 hash of a role's trust policy.
	Trust [32]byte `cbor:"12,keyasint,omitzero"`
	// MaxSession is a role's maximum session duration, in seconds.
	MaxSession  uint32 `cbor:"13,keyasint,omitempty"`
	Description string `cbor:"14,keyasint,omitempty"`
}

// InlinePolicy is a policy that belongs to one identity.
type InlinePolicy struct {
	_    struct{} `cbor:",toarray"`
	Name string
	Hash [32]byte // the SHA-256 hash of its text
}

func (i *Identity) appendID(dst []byte) []byte { return append(dst, i.ID...) }

// ARN is the identity's ARN.
func (i *Identity) ARN() string {
	return "arn:" + awstypes.Partition + ":iam::" + i.Account + ":" + strings.ToLower(i.Kind.noun()) + i.Path + i.Name
}

// owner returns the owner of an account's identities of this kind in the identitiesByName index.
func (k IdentityKind) owner(account string) string { return account + "/" + k.noun() }

func identityIndexEntries(rec record) []indexEntry {
	i := rec.(*Identity)
	name := strings.ToLower(i.Name)
	out := []indexEntry{{index: identitiesByName, owner: i.Kind.owner(i.Account), key: name}}
	for _, g := range i.Groups {
		out = append(out, indexEntry{index: membersByGroup, owner: g, key: name})
	}
	entity := i.Kind.noun() + "/" + name
	for _, arn := range i.Attached {
		out = append(out, indexEntry{index: entitiesByPolicy, owner: arn + "/" + i.Account, key: entity, weight: 1})
	}
	if i.Boundary != "" {
		out = append(out, indexEntry{index: entitiesByBoundary, owner: i.Boundary + "/" + i.Account, key: entity, weight: 1})
	}
	if name := i.Service(); name != "" {
		out = append(out, indexEntry{index: servicesByName, owner: i.Account, key: name + "/" + i.ID})
	}
	return out
}

// Service returns the service name in a role's service tag, or "" if there is no valid one. The tag
// has an effect only in the operator account.
func (i *Identity) Service() string {
	if i.Kind != KindRole {
		return ""
	}
	for _, tag := range i.Tags {
		if tag.Key == awstypes.ServiceTag && awstypes.ValidServiceName(tag.Value) {
			return tag.Value
		}
	}
	return ""
}

// texts lists the hashes of the policies that belong to the identity.
func (i *Identity) texts() (out [][32]byte) {
	for _, p := range i.Inline {
		out = append(out, p.Hash)
	}
	if i.Kind == KindRole {
		out = append(out, i.Trust)
	}
	return out
}

// The quotas of IAM, which no setting changes (AWS IAM: "IAM and AWS STS quotas").
const (
	maxAccessKeys       = 2
	maxPolicyVersions   = 5
	maxAttachedPolicies = 10
	maxGroupsPerUser    = 10
)

func (i *Identity) check() error {
	if i.Kind < KindUser || i.Kind > KindRole {
		return errors.New("an identity of no kind")
	}
	switch {
	case !strings.HasPrefix(i.ID, i.Kind.prefix()) || i.ModIndex != 0:
		return errors.New("an identity without an id of its kind, or with an index")
	case !awstypes.ValidAccount(i.Account) || i.Name == "" || !strings.HasPrefix(i.Path, "/") || !strings.HasSuffix(i.Path, "/"):
		return errors.New("an identity without account, name or path")
	case i.Kind != KindUser && len(i.Groups) > 0, i.Kind != KindRole && (i.Trust != [32]byte{} || i.MaxSession != 0):
		return errors.New("an identity with members that its kind has not")
	case i.Kind == KindRole && (i.Trust == [32]byte{} || i.MaxSession == 0):
		return errors.New("a role without trust policy or longest session")
	}
	return nil
}

// CreateIdentity creates a user, group or role. The leader generated the ID; if it is taken, the
// command conflicts.
type CreateIdentity struct {
	Identity Identity `cbor:"1,keyasint"`
	// Texts are the texts of policies that the state may not have yet.
	Texts []string `cbor:"2,keyasint,omitempty"`
}

func (CreateIdentity) command() (Type, uint8) { return TypeCreateIdentity, 1 }

func (c CreateIdentity) check() error { return c.Identity.check() }

func createIdentity(t *txn, c *CreateIdentity) (*awstypes.Error, error) {
	i := &c.Identity
	if refusal := t.checkAccount(i.Account); refusal != nil {
		return refusal, nil
	}
	if t.identityNamed(i.Account, i.Kind, i.Name) != nil {
		return alreadyExists(i.Kind.noun() + " with name " + i.Name + " already exists."), nil
	}
	if t.state.get(tableIdentities, i.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	if refusal := t.checkLinks(&Identity{}, i); refusal != nil {
		return refusal, nil
	}
	t.createdIDs = []string{i.ID}
	t.put(tableIdentities, i)
	t.updatePolicyRefs(nil, i.texts(), c.Texts)
	return nil, nil
}

// SetIdentity replaces a whole identity. The leader derived the new record from the one that it
// read, which is among the command's preconditions.
type SetIdentity struct {
	Identity Identity `cbor:"1,keyasint"`
	Texts    []string `cbor:"2,keyasint,omitempty"`
}

func (SetIdentity) command() (Type, uint8) { return TypeSetIdentity, 1 }

func (c SetIdentity) check() error { return c.Identity.check() }

func setIdentity(t *txn, c *SetIdentity) (*awstypes.Error, error) {
	i := &c.Identity
	existing, ok := t.state.get(tableIdentities, i.ID).(*Identity)
	if !ok || existing.Account != i.Account || existing.Kind != i.Kind {
		return noSuchIdentity(i), nil
	}
	if other := t.identityNamed(i.Account, i.Kind, i.Name); other != nil && other.ID != i.ID {
		return alreadyExists(i.Kind.noun() + " with name " + i.Name + " already exists."), nil
	}
	if refusal := t.checkLinks(existing, i); refusal != nil {
		return refusal, nil
	}
	t.put(tableIdentities, i)
	t.updatePolicyRefs(existing.texts(), i.texts(), c.Texts)
	return nil, nil
}

// DeleteIdentity deletes an identity that nothing depends on anymore.
type DeleteIdentity struct {
	ID string `cbor:"1,keyasint"`
}

func (DeleteIdentity) command() (Type, uint8) { return TypeDeleteIdentity, 1 }

func (c DeleteIdentity) check() error {
	if c.ID == "" {
		return errors.New("no identity's id")
	}
	return nil
}

func deleteIdentity(t *txn, c *DeleteIdentity) (*awstypes.Error, error) {
	i, ok := t.state.get(tableIdentities, c.ID).(*Identity)
	if !ok {
		return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The entity cannot be found."}, nil
	}
	if refusal := t.checkUnused(i); refusal != nil {
		return refusal, nil
	}
	t.drop(tableIdentities, i)
	t.dropCredentialUse(i.ID)
	t.updatePolicyRefs(i.texts(), nil, nil)
	return nil, nil
}

// checkUnused refuses to delete an identity that still has policies, access keys, groups or
// members (AWS IAM: DeleteConflict).
func (t *txn) checkUnused(i *Identity) *awstypes.Error {
	keys, _ := t.state.owned(accessKeysByOwner, i.Account, string(awstypes.PrincipalUser), i.ID)
	members, _ := t.state.owned(membersByGroup, i.ID)
	profiles, _ := t.state.owned(profilesByRole, i.ID)
	switch {
	case len(i.Inline) > 0:
		return deleteConflict("must delete policies first.")
	case len(i.Attached) > 0:
		return deleteConflict("must detach all policies first.")
	case i.Kind == KindUser && keys != nil:
		return deleteConflict("must delete access keys first.")
	case len(i.Groups) > 0, members != nil:
		return deleteConflict("must remove users from group first.")
	case profiles != nil:
		return deleteConflict(inProfile)
	}
	return nil
}

// checkLinks checks the groups and managed policies that a changed identity names,
// and its quotas.
func (t *txn) checkLinks(existing, i *Identity) *awstypes.Error {
	switch {
	case len(i.Attached) > maxAttachedPolicies && len(i.Attached) > len(existing.Attached):
		return quotaExceeded("PoliciesPer"+i.Kind.noun(), maxAttachedPolicies)
	case len(i.Groups) > maxGroupsPerUser && len(i.Groups) > len(existing.Groups):
		return quotaExceeded("GroupsPerUser", maxGroupsPerUser)
	case len(i.Tags) > maxTags && len(i.Tags) > len(existing.Tags):
		return quotaExceeded("TagsPer"+i.Kind.noun(), maxTags)
	}
	for _, id := range i.Groups {
		if g, ok := t.state.get(tableIdentities, id).(*Identity); !ok || g.Kind != KindGroup || g.Account != i.Account {
			return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The group cannot be found."}
		}
	}
	for _, arn := range i.managed() {
		if !t.attachable(i.Account, arn) {
			return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "Policy " + arn + " does not exist or is not attachable."}
		}
	}
	return nil
}

// managed returns the ARNs of the identity's managed policies, including its permissions boundary.
func (i *Identity) managed() []string {
	if i.Boundary == "" {
		return i.Attached
	}
	return append(slices.Clone(i.Attached), i.Boundary)
}

// awsPolicies is the ARN prefix of AWS managed policies. They are built into the program and are
// not part of the state.
const awsPolicies = "arn:" + awstypes.Partition + ":iam::aws:policy/"

func (t *txn) attachable(account, arn string) bool {
	if strings.HasPrefix(arn, awsPolicies) {
		return true
	}
	p, ok := t.state.get(tableManagedPolicies, arn).(*ManagedPolicy)
	return ok && p.Account == account
}

// identityNamed finds an identity by its case-insensitive name.
func (t *txn) identityNamed(account string, kind IdentityKind, name string) *Identity {
	o, _ := t.state.owned(identitiesByName, kind.owner(account))
	if o == nil {
		return nil
	}
	rec, _ := o.tree.Get(strings.ToLower(name))
	i, _ := rec.(*Identity)
	return i
}

func (t *txn) checkAccount(id string) *awstypes.Error {
	if a, ok := t.state.get(tableAccounts, id).(*Account); !ok || a.Status != StatusActive {
		return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The account " + id + " does not exist."}
	}
	return nil
}

func noSuchIdentity(i *Identity) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The " + strings.ToLower(i.Kind.noun()) + " with name " + i.Name + " cannot be found."}
}

func alreadyExists(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeEntityAlreadyExists, Message: message}
}

func deleteConflict(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeDeleteConflict, Message: "Cannot delete entity, " + message}
}
