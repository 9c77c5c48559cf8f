package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Values of Account.Status and AccessKey.Status.
const (
	StatusActive   = "Active"
	StatusInactive = "Inactive"
	// StatusClosed is the status of a closed account.
	StatusClosed = "Closed"
)

// Account is an account of the cluster.
type Account struct {
	Versioned
	ID      string `cbor:"1,keyasint"` // 12 digits
	Created int64  `cbor:"2,keyasint"` // milliseconds since 1970
	Status  string `cbor:"3,keyasint"`
	// Agreements record the account's consent to restoring deleted keys from a backup.
	Agreements []Agreement `cbor:"4,keyasint,omitempty"`
	// Alias is the account alias, which is unique in the cluster; empty for none.
	Alias string `cbor:"5,keyasint,omitempty"`
	// Passwords is nil if the account has no password policy.
	Passwords *PasswordPolicy `cbor:"6,keyasint,omitempty"`
	// Issuer is the account's token issuer. It is nil if the account has never had one.
	Issuer *Issuer `cbor:"7,keyasint,omitempty"`
	// PolicyResets record the consent of the root user to resetting the policies of keys.
	PolicyResets []Agreement `cbor:"8,keyasint,omitempty"`
	// PolicyResetEpoch is the Cluster.Epoch in which PolicyResets were given. They count in no other.
	PolicyResetEpoch uint64 `cbor:"20,keyasint,omitempty"`
}

func (a *Account) appendID(dst []byte) []byte { return append(dst, a.ID...) }

func accountIndexEntries(rec record) []indexEntry {
	a := rec.(*Account)
	out := []indexEntry{{index: accountsByID, key: a.ID}}
	if a.Alias != "" {
		out = append(out, indexEntry{index: accountsByAlias, owner: a.Alias, key: a.ID})
	}
	return out
}

// AccessKey is a long-term credential. Its secret is sealed under a term of the
// keyring.
type AccessKey struct {
	Versioned
	ID         string                 `cbor:"1,keyasint"`
	Account    string                 `cbor:"2,keyasint"`
	Type       awstypes.PrincipalType `cbor:"3,keyasint"`
	UniqueID   string                 `cbor:"4,keyasint"`
	Status     string                 `cbor:"5,keyasint"`
	Created    int64                  `cbor:"6,keyasint"` // milliseconds since 1970
	SecretTerm uint32                 `cbor:"7,keyasint"`
	Secret     []byte                 `cbor:"8,keyasint"`
}

func (k *AccessKey) appendID(dst []byte) []byte { return append(dst, k.ID...) }

func accessKeyIndexEntries(rec record) []indexEntry {
	k := rec.(*AccessKey)
	return []indexEntry{{index: accessKeysByOwner, owner: k.owner(), key: k.ID}}
}

// owner returns the key's owner in the accessKeysByOwner index. Root users have no unique ID.
func (k *AccessKey) owner() string {
	if k.Type == awstypes.PrincipalRoot {
		return k.Account + "/" + string(k.Type)
	}
	return k.Account + "/" + string(k.Type) + "/" + k.UniqueID
}

// ResetRootCredential gives an account's root user a new access key and deletes all previous ones,
// which revokes a lost or compromised credential. It is refused for a closed account. If the new
// key's ID is taken, the command conflicts.
type ResetRootCredential struct {
	Account   string    `cbor:"1,keyasint"`
	AccessKey AccessKey `cbor:"2,keyasint"`
}

func (ResetRootCredential) command() (Type, uint8) { return TypeResetRootCredential, 1 }

func (c ResetRootCredential) check() error {
	k := &c.AccessKey
	switch {
	case !awstypes.ValidAccount(c.Account):
		return errors.New("not an account id")
	case k.Account != c.Account || k.Type != awstypes.PrincipalRoot:
		return errors.New("not an access key of the account's root user")
	case k.ID == "" || k.Status != StatusActive || len(k.Secret) == 0:
		return errors.New("not a usable access key")
	case k.ModIndex != 0:
		return errors.New("an access key that has an index")
	}
	return nil
}

func resetRootCredential(t *txn, c *ResetRootCredential) (*awstypes.Error, error) {
	switch a, ok := t.state.get(tableAccounts, c.Account).(*Account); {
	case !ok:
		return notFound("The account " + c.Account + " does not exist."), nil
	case a.Status == StatusClosed:
		return conflictError("The account " + c.Account + " is closed."), nil
	}
	if t.state.get(tableAccessKeys, c.AccessKey.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	old, _ := t.state.owned(accessKeysByOwner, c.Account, string(awstypes.PrincipalRoot))
	keys, _ := old.page("", maxListed)
	for _, e := range keys {
		t.dropAccessKey(e.rec.(*AccessKey))
	}
	t.put(tableAccessKeys, &c.AccessKey)
	t.createdIDs = append(t.createdIDs, c.AccessKey.ID)
	return nil, nil
}

// CreateAccessKey gives a user, or an account's root user, another access key. If the new key's ID
// is taken, the command conflicts.
type CreateAccessKey struct {
	AccessKey AccessKey `cbor:"1,keyasint"`
}

func (CreateAccessKey) command() (Type, uint8) { return TypeCreateAccessKey, 1 }

func (c CreateAccessKey) check() error {
	k := &c.AccessKey
	switch {
	case !awstypes.ValidAccount(k.Account) || k.UniqueID == "" || k.Type != awstypes.PrincipalUser && k.Type != awstypes.PrincipalRoot:
		return errors.New("an access key of nobody")
	case k.ID == "" || k.Status != StatusActive || len(k.Secret) == 0 || k.ModIndex != 0:
		return errors.New("not a usable access key")
	}
	return nil
}

func createAccessKey(t *txn, c *CreateAccessKey) (*awstypes.Error, error) {
	k := &c.AccessKey
	if refusal := t.checkAccount(k.Account); refusal != nil {
		return refusal, nil
	}
	if k.Type == awstypes.PrincipalUser {
		if i, ok := t.state.get(tableIdentities, k.UniqueID).(*Identity); !ok || i.Kind != KindUser || i.Account != k.Account {
			return &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The user cannot be found."}, nil
		}
	}
	if o, _ := t.state.owned(accessKeysByOwner, k.owner()); o != nil && o.tree.Len() >= maxAccessKeys {
		return quotaExceeded("AccessKeysPerUser", maxAccessKeys), nil
	}
	if t.state.get(tableAccessKeys, k.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	t.put(tableAccessKeys, k)
	t.createdIDs = []string{k.ID}
	return nil, nil
}

// SetAccessKeyStatus implements IAM's UpdateAccessKey.
type SetAccessKeyStatus struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
	Status  string `cbor:"3,keyasint"` // StatusActive or StatusInactive
}

func (SetAccessKeyStatus) command() (Type, uint8) { return TypeSetAccessKeyStatus, 1 }

func (c SetAccessKeyStatus) check() error {
	if c.Status != StatusActive && c.Status != StatusInactive {
		return errors.New("not a status of access keys")
	}
	return nil
}

func setAccessKeyStatus(t *txn, c *SetAccessKeyStatus) (*awstypes.Error, error) {
	k, refusal := t.accessKey(c.Account, c.ID)
	if refusal != nil || k.Status == c.Status {
		return refusal, nil
	}
	changed := *k
	changed.Status = c.Status
	t.put(tableAccessKeys, &changed)
	return nil, nil
}

// DeleteAccessKey deletes an access key and its secret.
type DeleteAccessKey struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
}

func (DeleteAccessKey) command() (Type, uint8) { return TypeDeleteAccessKey, 1 }

func (c DeleteAccessKey) check() error {
	if c.ID == "" {
		return errors.New("no access key's id")
	}
	return nil
}

func deleteAccessKey(t *txn, c *DeleteAccessKey) (*awstypes.Error, error) {
	k, refusal := t.accessKey(c.Account, c.ID)
	if refusal != nil {
		return refusal, nil
	}
	t.dropAccessKey(k)
	return nil, nil
}

// dropAccessKey deletes an access key with its secret and its last use.
func (t *txn) dropAccessKey(k *AccessKey) {
	t.drop(tableAccessKeys, k)
	t.erase(k.ID)
	t.dropCredentialUse(k.ID)
}

// accessKey returns the account's access key, or the refusal when it has no such key.
func (t *txn) accessKey(account, id string) (*AccessKey, *awstypes.Error) {
	k, ok := t.state.get(tableAccessKeys, id).(*AccessKey)
	if !ok || k.Account != account {
		return nil, &awstypes.Error{Code: awstypes.CodeNoSuchEntity, Message: "The Access Key with id " + id + " cannot be found."}
	}
	return k, nil
}

// CreateAccount creates an account with the first access key of its root user. If the key's ID is
// taken, the command conflicts.
type CreateAccount struct {
	Account   Account   `cbor:"1,keyasint"`
	AccessKey AccessKey `cbor:"2,keyasint"`
}

func (CreateAccount) command() (Type, uint8) { return TypeCreateAccount, 1 }

func (c CreateAccount) check() error {
	if c.Account.Status != StatusActive || c.Account.ModIndex != 0 {
		return errors.New("a new account that is not active or has an index")
	}
	return ResetRootCredential{Account: c.Account.ID, AccessKey: c.AccessKey}.check()
}

func createAccount(t *txn, c *CreateAccount) (*awstypes.Error, error) {
	if t.state.get(tableAccounts, c.Account.ID) != nil {
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The account " + c.Account.ID + " already exists."}, nil
	}
	if t.state.get(tableAccessKeys, c.AccessKey.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	t.put(tableAccounts, &c.Account)
	t.put(tableAccessKeys, &c.AccessKey)
	t.createdIDs = []string{c.AccessKey.ID}
	return nil, nil
}

// CloseAccount closes an account permanently. Its principals can make no more calls, other accounts
// cannot use its keys or assume its roles, and its ID is never reused. Its alias becomes available
// again. Its resources stay in the state, and scheduled tasks still run: a key that is pending
// deletion is destroyed on its date. Closing the account again changes nothing. The operator
// account cannot be closed.
type CloseAccount struct {
	ID string `cbor:"1,keyasint"`
}

func (CloseAccount) command() (Type, uint8) { return TypeCloseAccount, 1 }

func (c CloseAccount) check() error {
	if !awstypes.ValidAccount(c.ID) {
		return errors.New("not an account id")
	}
	return nil
}

func closeAccount(t *txn, c *CloseAccount) (*awstypes.Error, error) {
	a, ok := t.state.get(tableAccounts, c.ID).(*Account)
	if !ok {
		return notFound("The account " + c.ID + " does not exist."), nil
	}
	if cluster, ok := t.state.get(tableMeta, "cluster").(*Cluster); ok && cluster.OperatorAccount == c.ID {
		return conflictError("The operator's account cannot be closed."), nil
	}
	if a.Status == StatusClosed {
		return nil, nil
	}
	closed := *a
	closed.Status, closed.Alias = StatusClosed, ""
	t.put(tableAccounts, &closed)
	return nil, nil
}
