package fsm

import (
	"cmp"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Alias is a name of a key.
type Alias struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"` // with its prefix "alias/"
	KeyID   string `cbor:"4,keyasint"`
	Created int64  `cbor:"5,keyasint"` // milliseconds since 1970
	Updated int64  `cbor:"6,keyasint"` // milliseconds since 1970
}

func (a *Alias) appendID(dst []byte) []byte { return appendJoined(dst, a.Account, a.Region, a.Name) }

// ARN is the alias's ARN.
func (a *Alias) ARN() string { return awstypes.AliasARN(a.Region, a.Account, a.Name) }

func aliasIndexEntries(rec record) []indexEntry {
	a := rec.(*Alias)
	owner := a.Account + "/" + a.Region
	return []indexEntry{
		{index: aliasesByOwner, owner: owner, key: a.Name},
		{index: aliasesByKey, owner: owner + "/" + a.KeyID, key: a.Name, weight: 1},
	}
}

// CreateAlias creates an alias for a key. The name must be unused in the account and Region.
type CreateAlias struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
	KeyID   string `cbor:"4,keyasint"`
}

func (CreateAlias) command() (Type, uint8) { return TypeCreateAlias, 1 }

func (c CreateAlias) check() error {
	return errors.Join(checkKeyRef(c.Account, c.Region, c.KeyID), checkAliasName(c.Name))
}

func createAlias(t *txn, c *CreateAlias) (*awstypes.Error, error) {
	k, refusal := t.keyNotPendingDeletion(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	if t.state.get(tableAliases, c.Account, c.Region, c.Name) != nil {
		arn := awstypes.AliasARN(c.Region, c.Account, c.Name)
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "An alias with the name " + arn + " already exists"}, nil
	}
	if refusal := cmp.Or(t.checkAliasQuota(k), t.checkAliasBytes(k)); refusal != nil {
		return refusal, nil
	}
	t.put(tableAliases, &Alias{Account: c.Account, Region: c.Region, Name: c.Name, KeyID: c.KeyID, Created: t.now, Updated: t.now})
	return nil, nil
}

// checkAliasQuota refuses another alias for a key that has reached its alias quota.
func (t *txn) checkAliasQuota(k *Key) *awstypes.Error {
	if t.state.aliasCount(k) >= int(t.state.config().AliasesPerKey) {
		return limitExceeded("You have exceeded the number of aliases allowed for this KMS key.")
	}
	return nil
}

func (r *root) aliasCount(k *Key) int {
	if o, _ := r.owned(aliasesByKey, k.Account, k.Region, k.ID); o != nil {
		return o.weight
	}
	return 0
}

// UpdateAlias points an alias to another key in its account and Region. If it already points to
// that key, only its update time changes.
type UpdateAlias struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
	KeyID   string `cbor:"4,keyasint"`
}

func (UpdateAlias) command() (Type, uint8) { return TypeUpdateAlias, 1 }

func (c UpdateAlias) check() error { return CreateAlias(c).check() }

func updateAlias(t *txn, c *UpdateAlias) (*awstypes.Error, error) {
	a, refusal := t.alias(c.Account, c.Region, c.Name)
	if refusal != nil {
		return refusal, nil
	}
	k, refusal := t.keyNotPendingDeletion(c.Account, c.Region, c.KeyID)
	if refusal == nil && k.ID != a.KeyID {
		refusal = t.checkMove(a, k)
	}
	if refusal != nil {
		return refusal, nil
	}
	moved := *a
	moved.KeyID, moved.Updated = k.ID, t.now
	t.put(tableAliases, &moved)
	return nil, nil
}

// checkMove checks that the alias may be moved to another key.
func (t *txn) checkMove(a *Alias, to *Key) *awstypes.Error {
	from, ok := t.state.get(tableKeys, a.Region, a.KeyID).(*Key)
	if ok && (from.class() != to.class() || from.Usage != to.Usage) {
		return &awstypes.Error{Code: awstypes.CodeValidation, Message: "Alias " + a.ARN() + " cannot be changed from " + from.ARN() + " to " + to.ARN() +
			". The current and new key must be the same type and have the same key usage."}
	}
	return t.checkAliasQuota(to)
}

// class returns the key's type: symmetric encryption, HMAC or asymmetric. An alias can only move
// between keys of the same type (AWS: UpdateAlias).
func (k *Key) class() string {
	switch {
	case k.Spec == awstypes.SymmetricDefault:
		return "symmetric"
	case strings.HasPrefix(string(k.Spec), "HMAC_"):
		return "hmac"
	}
	return "asymmetric"
}

// DeleteAlias deletes an alias, whatever the state of its key.
type DeleteAlias struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
}

func (DeleteAlias) command() (Type, uint8) { return TypeDeleteAlias, 1 }

func (c DeleteAlias) check() error {
	if !awstypes.ValidAccount(c.Account) || !awstypes.ValidRegion(c.Region) {
		return errors.New("not an alias's account and Region")
	}
	return checkAliasName(c.Name)
}

func deleteAlias(t *txn, c *DeleteAlias) (*awstypes.Error, error) {
	a, refusal := t.alias(c.Account, c.Region, c.Name)
	if refusal != nil {
		return refusal, nil
	}
	t.drop(tableAliases, a)
	return nil, nil
}

// alias returns the account's alias, or the refusal when it has no such alias.
func (t *txn) alias(account, region, name string) (*Alias, *awstypes.Error) {
	a, ok := t.state.get(tableAliases, account, region, name).(*Alias)
	if !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Alias " + awstypes.AliasARN(region, account, name) + " is not found."}
	}
	return a, nil
}

// maxAliasName limits an alias's name with its prefix, in bytes (AWS: AliasNameType).
const maxAliasName = 256

func checkAliasName(name string) error {
	if !strings.HasPrefix(name, awstypes.AliasPrefix) || len(name) == len(awstypes.AliasPrefix) || len(name) > maxAliasName {
		return errors.New("not an alias's name")
	}
	return nil
}
