package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// XKSProxyStore configures kmsd as an XKS proxy: it lets AWS KMS use an account's keys as an external
// key store. Its credentials are access keys of type awstypes.PrincipalKeyStore, whose UniqueID is the
// store's name.
type XKSProxyStore struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"` // unique in the account
	Created int64  `cbor:"3,keyasint"` // milliseconds since 1970
	// Keys are ARNs of keys of the account. No two have the same ID.
	Keys []string `cbor:"4,keyasint"`
	// Principals, Services and Regions restrict the requests for which AWS KMS may encrypt and
	// decrypt: by caller, by the service that the call came through, and by Region. An empty list
	// allows all.
	Principals []string `cbor:"5,keyasint,omitempty"`
	Services   []string `cbor:"6,keyasint,omitempty"`
	Regions    []string `cbor:"7,keyasint,omitempty"`
	// Rate is each node's rate limit in requests per second; 0 for no limit.
	Rate uint32 `cbor:"8,keyasint,omitempty"`
}

func (s *XKSProxyStore) appendID(dst []byte) []byte { return appendJoined(dst, s.Account, s.Name) }

func keyStoreIndexEntries(rec record) []indexEntry {
	s := rec.(*XKSProxyStore)
	return []indexEntry{{index: keyStoresByName, owner: s.Account, key: s.Name}}
}

const (
	// MaxKeyStores limits the key stores of an account, and maxStoreKeys the keys of one.
	MaxKeyStores = 100
	maxStoreKeys = 300
	// maxStoreRules limits each of a key store's lists of principals, services and Regions, and
	// MaxStoreRule an entry, in bytes.
	maxStoreRules = 50
	MaxStoreRule  = 256
	// MaxStoreRate is the highest rate limit of a key store, in requests per second.
	MaxStoreRate = 1_000_000
	// maxStoreName ensures that the account and the key store's name fit into a proxy URI path,
	// which AWS KMS limits to 128 characters.
	maxStoreName = 64
	// maxStoreCredentials allows an old and a new credential during a rotation.
	maxStoreCredentials = 2
)

// ValidKeyStoreName reports whether a key store can have the name: 1 to 64 letters, digits, hyphens
// and underscores, which is what AWS KMS accepts in a path.
func ValidKeyStoreName(name string) bool {
	return name != "" && len(name) <= maxStoreName && !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_'
	})
}

// Key returns the ARN of the store's key with the ID.
func (s *XKSProxyStore) Key(id string) (arn string, ok bool) {
	i := slices.IndexFunc(s.Keys, func(arn string) bool { return strings.HasSuffix(arn, "/"+id) })
	if i < 0 || !awstypes.ValidKeyID(id) {
		return "", false
	}
	return s.Keys[i], true
}

func (s *XKSProxyStore) check() error {
	if !awstypes.ValidAccount(s.Account) || !ValidKeyStoreName(s.Name) || s.ModIndex != 0 {
		return errors.New("a key store without account or name, or with an index")
	}
	if len(s.Keys) == 0 || len(s.Keys) > maxStoreKeys || s.Rate > MaxStoreRate {
		return errors.New("a key store with no keys, or with too many or too high a rate")
	}
	for _, arn := range s.Keys {
		key, _ := awstypes.ParseARN(arn)
		id := strings.TrimPrefix(key.Resource, "key/")
		if first, ok := s.Key(id); !ok || first != arn || arn != awstypes.KeyARN(key.Region, s.Account, id) {
			return errors.New("a key store with a key of another account, or with two keys of one id")
		}
	}
	for _, list := range [][]string{s.Principals, s.Services, s.Regions} {
		if len(list) > maxStoreRules || slices.ContainsFunc(list, func(v string) bool { return v == "" || len(v) > MaxStoreRule }) {
			return errors.New("a key store with rules that are empty or too long")
		}
	}
	return nil
}

// checkCredential checks a new access key of the key store.
func (s *XKSProxyStore) checkCredential(k *AccessKey) error {
	if k.Account != s.Account || k.Type != awstypes.PrincipalKeyStore || k.UniqueID != s.Name ||
		k.ID == "" || k.Status != StatusActive || len(k.Secret) == 0 || k.ModIndex != 0 {
		return errors.New("not a usable access key of the key store")
	}
	return nil
}

// XKSProxyStore returns a key store.
func (v *View) XKSProxyStore(account, name string) (*XKSProxyStore, bool) {
	s, ok := v.get(tableKeyStores, account, name).(*XKSProxyStore)
	if !ok || s.Account != account { // a slash in an argument must not lead to another account
		return nil, false
	}
	return s, true
}

// XKSProxyStores returns the key stores of an account in the order of their names.
func (v *View) XKSProxyStores(account string) []*XKSProxyStore {
	found, _ := v.page(keyStoresByName, "", MaxKeyStores, account)
	return cast[*XKSProxyStore](found)
}

// CreateKeyStore creates a key store with its first credential. If the credential's ID is taken,
// the command conflicts.
type CreateKeyStore struct {
	Store     XKSProxyStore `cbor:"1,keyasint"`
	AccessKey AccessKey     `cbor:"2,keyasint"`
}

func (CreateKeyStore) command() (Type, uint8) { return TypeCreateKeyStore, 1 }

func (c CreateKeyStore) check() error {
	return errors.Join(c.Store.check(), c.Store.checkCredential(&c.AccessKey))
}

func createKeyStore(t *txn, c *CreateKeyStore) (*awstypes.Error, error) {
	s := &c.Store
	if refusal := t.checkAccount(s.Account); refusal != nil {
		return refusal, nil
	}
	switch o, _ := t.state.owned(keyStoresByName, s.Account); {
	case t.state.get(tableKeyStores, s.Account, s.Name) != nil:
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The key store " + s.Name + " already exists."}, nil
	case o != nil && o.tree.Len() >= MaxKeyStores:
		return limitExceeded("The account has too many key stores."), nil
	case t.state.get(tableAccessKeys, c.AccessKey.ID) != nil:
		t.conflict = true
		return nil, nil
	}
	t.put(tableKeyStores, s)
	t.put(tableAccessKeys, &c.AccessKey)
	t.createdIDs = []string{c.AccessKey.ID}
	return nil, nil
}

// SetKeyStore replaces a key store's record. The leader derived the new record from the one that it
// read, which is among the command's preconditions.
type SetKeyStore struct {
	Store XKSProxyStore `cbor:"1,keyasint"`
	// AccessKey, if set, is a credential to add to the store's existing one.
	AccessKey *AccessKey `cbor:"2,keyasint,omitempty"`
	// Only, if not empty, is the ID of the credential to keep. The others are deleted.
	Only string `cbor:"3,keyasint,omitempty"`
}

func (SetKeyStore) command() (Type, uint8) { return TypeSetKeyStore, 1 }

func (c SetKeyStore) check() error {
	if c.AccessKey == nil {
		return c.Store.check()
	}
	return errors.Join(c.Store.check(), c.Store.checkCredential(c.AccessKey))
}

func setKeyStore(t *txn, c *SetKeyStore) (*awstypes.Error, error) {
	s := &c.Store
	if t.state.get(tableKeyStores, s.Account, s.Name) == nil {
		return noSuchKeyStore(s.Name), nil
	}
	existing := t.storeCredentials(s.Account, s.Name)
	if c.Only != "" && !slices.ContainsFunc(existing, func(k *AccessKey) bool { return k.ID == c.Only }) {
		return notFound("The key store " + s.Name + " has no credential " + c.Only + "."), nil
	}
	if c.AccessKey != nil {
		switch {
		case len(existing) >= maxStoreCredentials:
			return limitExceeded("The key store " + s.Name + " has two credentials. End the old one first."), nil
		case t.state.get(tableAccessKeys, c.AccessKey.ID) != nil:
			t.conflict = true
			return nil, nil
		}
		t.put(tableAccessKeys, c.AccessKey)
		t.createdIDs = []string{c.AccessKey.ID}
	}
	for _, k := range existing {
		if c.Only != "" && k.ID != c.Only {
			t.dropAccessKey(k)
		}
	}
	t.put(tableKeyStores, s)
	return nil, nil
}

// DeleteKeyStore deletes a key store and its credentials, but not its keys.
type DeleteKeyStore struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
}

func (DeleteKeyStore) command() (Type, uint8) { return TypeDeleteKeyStore, 1 }

func (c DeleteKeyStore) check() error {
	if !awstypes.ValidAccount(c.Account) || !ValidKeyStoreName(c.Name) {
		return errors.New("no key store's account and name")
	}
	return nil
}

func deleteKeyStore(t *txn, c *DeleteKeyStore) (*awstypes.Error, error) {
	s, ok := t.state.get(tableKeyStores, c.Account, c.Name).(*XKSProxyStore)
	if !ok {
		return noSuchKeyStore(c.Name), nil
	}
	t.drop(tableKeyStores, s)
	for _, k := range t.storeCredentials(c.Account, c.Name) {
		t.dropAccessKey(k)
	}
	return nil, nil
}

func (t *txn) storeCredentials(account, name string) []*AccessKey {
	k := AccessKey{Account: account, Type: awstypes.PrincipalKeyStore, UniqueID: name}
	o, _ := t.state.owned(accessKeysByOwner, k.owner())
	found, _ := o.page("", maxListed)
	return cast[*AccessKey](found)
}

func noSuchKeyStore(name string) *awstypes.Error {
	return notFound("The key store " + name + " does not exist.")
}
