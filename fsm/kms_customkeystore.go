package fsm

import (
	"bytes"
	"errors"
	"iter"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// CustomKeyStore is a custom key store: an XKS proxy or an HSM that adds a second layer of encryption
// to the ciphertexts of the store's keys. XKSProxyStore is the opposite role, in which kmsd is the XKS
// proxy.
type CustomKeyStore struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	ID      string `cbor:"3,keyasint"`
	Name    string `cbor:"4,keyasint"` // unique in account and Region
	Created int64  `cbor:"5,keyasint"` // milliseconds since 1970
	// Endpoint is "https://" followed by the proxy's host name. Path is the prefix of its URL
	// paths.
	Endpoint string `cbor:"6,keyasint"`
	Path     string `cbor:"7,keyasint"`
	// Service is the name of the VPC endpoint service, empty for a public endpoint.
	Service      string `cbor:"8,keyasint,omitempty"`
	ServiceOwner string `cbor:"9,keyasint,omitempty"`
	// AccessKeyID and Secret sign the requests. Secret is sealed under the keyring.
	AccessKeyID string                   `cbor:"10,keyasint"`
	Secret      []byte                   `cbor:"11,keyasint"`
	State       awstypes.ConnectionState `cbor:"12,keyasint"`
	// Failure is the ConnectionErrorCode while State is awstypes.ConnectionFailed.
	Failure string `cbor:"13,keyasint,omitempty"`
	// Cluster is the CloudHsmClusterId of an HSM-backed store, and Anchor is its
	// TrustAnchorCertificate. Such a store has no proxy, and Secret is its KeyStorePassword.
	Cluster string `cbor:"14,keyasint,omitempty"`
	Anchor  string `cbor:"15,keyasint,omitempty"`
}

// InModule reports whether the store is backed by an HSM, that is, has the type AWS_CLOUDHSM.
func (s *CustomKeyStore) InModule() bool { return s.Cluster != "" }

// maxCustomKeyStores limits the custom key stores of an account in a Region (AWS: "Resource quotas").
const maxCustomKeyStores = 10

func (s *CustomKeyStore) appendID(dst []byte) []byte {
	return appendJoined(dst, s.Account, s.Region, s.ID)
}

func customStoreIndexEntries(rec record) []indexEntry {
	s := rec.(*CustomKeyStore)
	return []indexEntry{{index: customStoresByOwner, owner: s.Account + "/" + s.Region, key: s.ID}}
}

// Host returns the proxy's host name in canonical form: lowercase and without a trailing dot.
func (s *CustomKeyStore) Host() string {
	return strings.TrimSuffix(strings.ToLower(strings.TrimPrefix(s.Endpoint, "https://")), ".")
}

func (s *CustomKeyStore) check() error {
	switch {
	case s.Name == "" || s.ModIndex != 0:
		return errors.New("a custom key store without a name, or with an index")
	case s.InModule() && s.Endpoint+s.Path+s.Service+s.AccessKeyID != "":
		return errors.New("a custom key store with both a module and a proxy")
	case !s.InModule() && (!strings.HasPrefix(s.Endpoint, "https://") || !strings.HasPrefix(s.Path, "/") || s.AccessKeyID == "") || len(s.Secret) == 0:
		return errors.New("a custom key store without proxy or credential")
	case s.State != awstypes.Connected && s.State != awstypes.Disconnected && s.State != awstypes.ConnectionFailed:
		return errors.New("a custom key store in an unknown state")
	case (s.State == awstypes.ConnectionFailed) != (s.Failure != ""):
		return errors.New("a connection that has failed has a reason, and no other has one")
	}
	return checkStoreRef(s.Account, s.Region, s.ID)
}

func checkStoreRef(account, region, id string) error {
	if !awstypes.ValidAccount(account) || !awstypes.ValidRegion(region) || !strings.HasPrefix(id, "cks-") || strings.Contains(id, "/") {
		return errors.New("not a custom key store's account, Region and id")
	}
	return nil
}

// ErrNoCustomStore is the error for a custom key store that does not exist in the account and
// Region.
var ErrNoCustomStore = &awstypes.Error{Code: awstypes.CodeCustomKeyStoreNotFound, Message: "The custom key store does not exist."}

// WrongState returns the error for an operation that the store's connection state does not allow.
func (s *CustomKeyStore) WrongState() *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeCustomKeyStoreInvalidState,
		Message: "The connection state of the custom key store " + s.ID + " is " + string(s.State) + ", which is not valid for this operation."}
}

// CustomKeyStore returns a custom key store.
func (v *View) CustomKeyStore(account, region, id string) (*CustomKeyStore, bool) {
	s, ok := v.get(tableCustomStores, account, region, id).(*CustomKeyStore)
	return s, ok
}

// CustomKeyStores returns the custom key stores of an account in a Region, in the order of their IDs.
func (v *View) CustomKeyStores(account, region string) []*CustomKeyStore {
	found, _ := v.page(customStoresByOwner, "", maxCustomKeyStores, account, region)
	return cast[*CustomKeyStore](found)
}

// EachCustomKeyStore yields every custom key store, as EachKey does.
func (s *Snapshot) EachCustomKeyStore() iter.Seq[*CustomKeyStore] {
	return each[*CustomKeyStore](s, tableCustomStores)
}

// CheckConflicts checks the store's uniqueness requirements and quota against the stores of its account
// and Region, and returns the refusal or nil. The list may include the store's previous version
// (AWS: CreateCustomKeyStore, "Uniqueness requirements").
func (s *CustomKeyStore) CheckConflicts(stores []*CustomKeyStore) *awstypes.Error {
	others := 0
	for _, o := range stores {
		taken := func(code, what string) *awstypes.Error {
			return &awstypes.Error{Code: code, Message: what + " is already associated with the custom key store " + o.ID + "."}
		}
		switch {
		case o.ID == s.ID:
			continue
		case o.Name == s.Name:
			return taken(awstypes.CodeCustomKeyStoreNameInUse, "The name")
		case s.InModule() && o.Cluster == s.Cluster:
			return taken(awstypes.CodeCloudHSMInUse, "The CloudHSM cluster")
		case s.InModule() || o.InModule():
		case o.Host() == s.Host() && o.Path == s.Path:
			return taken(awstypes.CodeXksURIInUse, "The combination of XksProxyUriEndpoint and XksProxyUriPath")
		case s.Service != "" && o.Service == s.Service:
			return taken(awstypes.CodeXksServiceInUse, "The VPC endpoint service")
		case o.Host() == s.Host() && (o.Service != "" || s.Service != ""):
			return taken(awstypes.CodeXksEndpointInUse, "The XksProxyUriEndpoint")
		}
		others++
	}
	if others >= maxCustomKeyStores {
		return limitExceeded("You have exceeded the number of custom key stores allowed for this account and Region.")
	}
	return nil
}

// putCustomKeyStore writes a store, unless CheckConflicts refuses it.
func (t *txn) putCustomKeyStore(s *CustomKeyStore) *awstypes.Error {
	o, _ := t.state.owned(customStoresByOwner, s.Account, s.Region)
	found, _ := o.page("", maxCustomKeyStores)
	if refusal := s.CheckConflicts(cast[*CustomKeyStore](found)); refusal != nil {
		return refusal
	}
	t.put(tableCustomStores, s)
	t.createdIDs = []string{s.ID}
	return nil
}

// CreateCustomStore creates a custom key store. If its ID is taken, the command conflicts.
type CreateCustomStore struct {
	Store CustomKeyStore `cbor:"1,keyasint"`
}

func (CreateCustomStore) command() (Type, uint8) { return TypeCreateCustomStore, 1 }

func (c CreateCustomStore) check() error { return c.Store.check() }

func createCustomStore(t *txn, c *CreateCustomStore) (*awstypes.Error, error) {
	s := &c.Store
	if t.state.get(tableCustomStores, s.Account, s.Region, s.ID) != nil {
		t.conflict = true
		return nil, nil
	}
	return t.putCustomKeyStore(s), nil
}

// SetCustomStore replaces a custom key store's record. The leader derived the new record from the
// one that it read, which is among the command's preconditions.
type SetCustomStore struct {
	Store CustomKeyStore `cbor:"1,keyasint"`
}

func (SetCustomStore) command() (Type, uint8) { return TypeSetCustomStore, 1 }

func (c SetCustomStore) check() error { return c.Store.check() }

func setCustomStore(t *txn, c *SetCustomStore) (*awstypes.Error, error) {
	s := &c.Store
	existing, ok := t.state.get(tableCustomStores, s.Account, s.Region, s.ID).(*CustomKeyStore)
	if !ok {
		return ErrNoCustomStore, nil
	}
	if refusal := t.putCustomKeyStore(s); refusal != nil {
		return refusal, nil
	}
	if !bytes.Equal(existing.Secret, s.Secret) {
		t.erase(s.ID)
	}
	return nil, nil
}

// DeleteCustomStore deletes a custom key store that is disconnected and has no keys.
type DeleteCustomStore struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	ID      string `cbor:"3,keyasint"`
}

func (DeleteCustomStore) command() (Type, uint8) { return TypeDeleteCustomStore, 1 }

func (c DeleteCustomStore) check() error { return checkStoreRef(c.Account, c.Region, c.ID) }

func deleteCustomStore(t *txn, c *DeleteCustomStore) (*awstypes.Error, error) {
	s, ok := t.state.get(tableCustomStores, c.Account, c.Region, c.ID).(*CustomKeyStore)
	keys, _ := t.state.owned(keysByStore, c.Account, c.Region, c.ID)
	switch {
	case !ok:
		return ErrNoCustomStore, nil
	case keys != nil:
		return &awstypes.Error{Code: awstypes.CodeCustomKeyStoreHasKeys, Message: "The custom key store " + s.ID + " contains KMS keys."}, nil
	case s.State != awstypes.Disconnected:
		return s.WrongState(), nil
	}
	t.drop(tableCustomStores, s)
	t.erase(s.ID)
	return nil, nil
}

// ExternalKey identifies the key in an XKS proxy or HSM that backs a KMS key in a custom key store.
// It never changes.
type ExternalKey struct {
	Store string `cbor:"1,keyasint"` // the ID of a CustomKeyStore of the key's account and Region
	ID    string `cbor:"2,keyasint"` // the key's ID at the proxy, or its label in the HSM
	// Epoch is the value of Cluster.Epoch when the cluster created the key in an HSM.
	Epoch uint64 `cbor:"3,keyasint,omitempty"`
}

// StateOf returns the state of a key as callers see it. While its custom key store is not
// connected, a key is Unavailable, unless it is pending deletion.
func (v *View) StateOf(k *Key) awstypes.KeyState {
	if k.External == nil || k.State == awstypes.PendingDeletion {
		return k.State
	}
	if s, ok := v.CustomKeyStore(k.Account, k.Region, k.External.Store); !ok || s.State != awstypes.Connected {
		return awstypes.Unavailable
	}
	return k.State
}

// fitsOrigin reports whether the key has an external key exactly when its origin requires one, and
// is then of a type that custom key stores support.
func (k *Key) fitsOrigin() bool {
	inStore := k.Origin == awstypes.OriginKeyStore || k.Origin == awstypes.OriginCloudHSM
	if k.External == nil {
		return !inStore
	}
	return inStore && k.Spec == awstypes.SymmetricDefault && !k.MultiRegion && k.Manager == awstypes.ManagerCustomer && k.External.ID != ""
}

// checkExternal refuses a new key whose store no longer exists, or whose external key is used by
// another key.
func (t *txn) checkExternal(k *Key) *awstypes.Error {
	if k.External == nil {
		return nil
	}
	s, ok := t.state.get(tableCustomStores, k.Account, k.Region, k.External.Store).(*CustomKeyStore)
	if !ok || s.InModule() != (k.Origin == awstypes.OriginCloudHSM) {
		return ErrNoCustomStore
	}
	if o, _ := t.state.owned(keysByStore, k.Account, k.Region, k.External.Store); o != nil {
		if _, taken := o.tree.Get(k.External.ID); taken {
			return &awstypes.Error{Code: awstypes.CodeXksKeyInUse,
				Message: "The external key " + k.External.ID + " is already associated with a KMS key in this external key store."}
		}
	}
	return nil
}
