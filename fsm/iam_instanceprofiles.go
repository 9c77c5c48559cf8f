package fsm

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// InstanceProfile is the container that passes a role to an EC2 instance. kmsd has no instances,
// but stores profiles for tools that create one with each role (AWS IAM: "Using instance
// profiles").
type InstanceProfile struct {
	Versioned
	ID      string `cbor:"1,keyasint"` // AIPA…
	Account string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"` // unique in the account, ignoring case
	Path    string `cbor:"4,keyasint"` // starts and ends with a slash
	Created int64  `cbor:"5,keyasint"` // milliseconds since 1970
	// Role is the ID of the profile's role; empty for none.
	Role string `cbor:"6,keyasint,omitempty"`
	Tags []Tag  `cbor:"7,keyasint,omitempty"`
}

func (p *InstanceProfile) appendID(dst []byte) []byte {
	return appendJoined(dst, p.Account, strings.ToLower(p.Name))
}

// ARN is the profile's ARN.
func (p *InstanceProfile) ARN() string {
	return "arn:" + awstypes.Partition + ":iam::" + p.Account + ":instance-profile" + p.Path + p.Name
}

func instanceProfileIndexEntries(rec record) []indexEntry {
	p := rec.(*InstanceProfile)
	name := strings.ToLower(p.Name)
	out := []indexEntry{{index: profilesByName, owner: p.Account, key: name}}
	if p.Role != "" {
		out = append(out, indexEntry{index: profilesByRole, owner: p.Role, key: name})
	}
	return out
}

// InstanceProfile returns an account's instance profile by its case-insensitive name.
func (v *View) InstanceProfile(account, name string) (*InstanceProfile, bool) {
	p, ok := v.get(tableInstanceProfiles, account, strings.ToLower(name)).(*InstanceProfile)
	return p, ok
}

// InstanceProfiles returns up to limit instance profiles of an account whose lowercase names follow
// after, in that order, and whether more follow.
func (v *View) InstanceProfiles(account, after string, limit int) ([]*InstanceProfile, bool) {
	found, more := v.page(profilesByName, after, limit, account)
	return cast[*InstanceProfile](found), more
}

// InstanceProfilesOf is like InstanceProfiles, but returns the profiles that contain a role.
func (v *View) InstanceProfilesOf(roleID, after string, limit int) ([]*InstanceProfile, bool) {
	found, more := v.page(profilesByRole, after, limit, roleID)
	return cast[*InstanceProfile](found), more
}

func (p *InstanceProfile) check() error {
	switch {
	case !strings.HasPrefix(p.ID, "AIPA") || p.ModIndex != 0:
		return errors.New("an instance profile without an id of its kind, or with an index")
	case !awstypes.ValidAccount(p.Account) || p.Name == "" || !strings.HasPrefix(p.Path, "/") || !strings.HasSuffix(p.Path, "/"):
		return errors.New("an instance profile without account, name or path")
	}
	return nil
}

// CreateInstanceProfile creates an instance profile. Its IdempotencyRecord has the profile's ID and name.
type CreateInstanceProfile struct {
	Profile InstanceProfile `cbor:"1,keyasint"`
}

func (CreateInstanceProfile) command() (Type, uint8) { return TypeCreateInstanceProfile, 1 }

func (c CreateInstanceProfile) check() error { return c.Profile.check() }

func createInstanceProfile(t *txn, c *CreateInstanceProfile) (*awstypes.Error, error) {
	p := &c.Profile
	if refusal := t.checkAccount(p.Account); refusal != nil {
		return refusal, nil
	}
	if t.instanceProfile(p.Account, p.Name) != nil {
		return alreadyExists("Instance Profile " + p.Name + " already exists."), nil
	}
	if refusal := t.checkProfile(p); refusal != nil {
		return refusal, nil
	}
	t.createdIDs = []string{p.ID, p.Name}
	t.put(tableInstanceProfiles, p)
	return nil, nil
}

// SetInstanceProfile replaces a whole instance profile. The leader derived the new record from the
// one that it read, which is among the command's preconditions.
type SetInstanceProfile struct {
	Profile InstanceProfile `cbor:"1,keyasint"`
}

func (SetInstanceProfile) command() (Type, uint8) { return TypeSetInstanceProfile, 1 }

func (c SetInstanceProfile) check() error { return c.Profile.check() }

func setInstanceProfile(t *txn, c *SetInstanceProfile) (*awstypes.Error, error) {
	p := &c.Profile
	if existing := t.instanceProfile(p.Account, p.Name); existing == nil || existing.ID != p.ID {
		return noSuchInstanceProfile(p.Name), nil
	}
	if refusal := t.checkProfile(p); refusal != nil {
		return refusal, nil
	}
	t.put(tableInstanceProfiles, p)
	return nil, nil
}

// DeleteInstanceProfile deletes an instance profile that has no role.
type DeleteInstanceProfile struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
}

func (DeleteInstanceProfile) command() (Type, uint8) { return TypeDeleteInstanceProfile, 1 }

func (c DeleteInstanceProfile) check() error {
	if !awstypes.ValidAccount(c.Account) || c.Name == "" {
		return errors.New("no instance profile's account and name")
	}
	return nil
}

func deleteInstanceProfile(t *txn, c *DeleteInstanceProfile) (*awstypes.Error, error) {
	p := t.instanceProfile(c.Account, c.Name)
	switch {
	case p == nil:
		return noSuchInstanceProfile(c.Name), nil
	case p.Role != "":
		return deleteConflict(inProfile), nil
	}
	t.drop(tableInstanceProfiles, p)
	return nil, nil
}

// inProfile is the message that refuses to delete a role or an instance profile while the profile
// contains the role.
const inProfile = "must remove roles from instance profile first."

// checkProfile checks a profile's role and its tag quota.
func (t *txn) checkProfile(p *InstanceProfile) *awstypes.Error {
	if len(p.Tags) > maxTags {
		return quotaExceeded("TagsPerInstanceProfile", maxTags)
	}
	if p.Role == "" {
		return nil
	}
	if role, ok := t.state.get(tableIdentities, p.Role).(*Identity); !ok || role.Kind != KindRole || role.Account != p.Account {
		return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The role cannot be found."}
	}
	return nil
}

func (t *txn) instanceProfile(account, name string) *InstanceProfile {
	p, _ := t.state.get(tableInstanceProfiles, account, strings.ToLower(name)).(*InstanceProfile)
	return p
}

func noSuchInstanceProfile(name string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "Instance Profile " + name + " cannot be found."}
}
