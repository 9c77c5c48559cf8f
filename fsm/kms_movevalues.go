package fsm

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// MoveValues puts stored values of an account in a Region under other key material. No value changes.
// The secrets, parameters, objects and clients as the leader read them are among the command's
// preconditions. The byte quotas do not apply, so that a full quota never keeps a compromised key in
// use. Its idempotency record has the number of changes.
type MoveValues struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	// SecretVersions and KMIPObjects get new ciphertexts of their data keys.
	SecretVersions []MovedDataKey   `cbor:"3,keyasint,omitempty"`
	KMIPObjects    []MovedDataKey   `cbor:"4,keyasint,omitempty"`
	Parameters     []MovedParameter `cbor:"5,keyasint,omitempty"`
	// Secrets and KMIPClients get another key for their future values.
	Secrets     []KeySetting `cbor:"6,keyasint,omitempty"`
	KMIPClients []KeySetting `cbor:"7,keyasint,omitempty"`
}

// A MovedDataKey names a secret and its version, or a KMIP group and its object. An object has one key.
type MovedDataKey struct {
	Name string       `cbor:"1,keyasint"`
	ID   string       `cbor:"2,keyasint"`
	Keys []WrappedKey `cbor:"3,keyasint"`
}

// A MovedParameter has the fields of a ParameterVersion that depend on its key.
type MovedParameter struct {
	Path   string `cbor:"1,keyasint"`
	Number int64  `cbor:"2,keyasint"`
	Value  []byte `cbor:"3,keyasint"`
	KeyID  string `cbor:"4,keyasint"`
	KeyARN string `cbor:"5,keyasint"`
}

// A KeySetting is the key of a secret or KMIP client.
type KeySetting struct {
	Name string `cbor:"1,keyasint"`
	Key  string `cbor:"2,keyasint"`
}

// Len returns the number of changes.
func (c MoveValues) Len() int {
	return len(c.SecretVersions) + len(c.KMIPObjects) + len(c.Parameters) + len(c.Secrets) + len(c.KMIPClients)
}

func (MoveValues) command() (Type, uint8) { return TypeMoveValues, 1 }

func (c MoveValues) check() error {
	for _, m := range slices.Concat(c.SecretVersions, c.KMIPObjects) {
		if err := checkWrappedKeys(m.Keys); err != nil {
			return err
		}
	}
	switch {
	case !awstypes.ValidAccount(c.Account) || !awstypes.ValidRegion(c.Region):
		return errors.New("values of no account or Region")
	case slices.ContainsFunc(c.Parameters, func(m MovedParameter) bool { return len(m.Value) == 0 || m.KeyARN == "" }),
		slices.ContainsFunc(slices.Concat(c.Secrets, c.KMIPClients), func(s KeySetting) bool { return s.Key == "" }):
		return errors.New("a move without a ciphertext or key")
	}
	return nil
}

func moveValues(t *txn, c *MoveValues) (*awstypes.Error, error) {
	// The versions come before the secrets' keys, because both rewrite the secret's record.
	t.conflict = !c.moveSecretVersions(t) || !c.setSecretKeys(t) || !c.moveParameters(t) || !c.moveKMIP(t)
	if c.Len() > 0 {
		t.eraseValues()
	}
	t.createdIDs = []string{strconv.Itoa(c.Len())}
	return nil, nil
}

// moveSecretVersions, like the following methods, reports whether all records exist.
func (c *MoveValues) moveSecretVersions(t *txn) bool {
	for _, m := range c.SecretVersions {
		s := t.state.secretNamed(c.Account, c.Region, m.Name)
		v, ok := t.state.get(tableSecretVersions, c.Account, c.Region, m.Name, versionSeparator, m.ID).(*SecretVersion)
		if !ok || s == nil {
			return false
		}
		next := *v
		next.Keys = m.Keys
		t.put(tableSecretVersions, &next)
		t.put(tableSecrets, new(*s))
	}
	return true
}

func (c *MoveValues) setSecretKeys(t *txn) bool {
	for _, m := range c.Secrets {
		s := t.state.secretNamed(c.Account, c.Region, m.Name)
		if s == nil {
			return false
		}
		next := *s
		next.KeyID = m.Key
		t.put(tableSecrets, &next)
		if old := t.state.secretNamed(c.Account, s.Primary, m.Name); old.linkedTo(c.Region) {
			primary := *old
			primary.Replicas = slices.Clone(old.Replicas)
			primary.Replica(c.Region).KeyID = m.Key
			t.put(tableSecrets, &primary)
		}
	}
	return true
}

func (c *MoveValues) moveParameters(t *txn) bool {
	for _, m := range c.Parameters {
		id := ParameterID{Account: c.Account, Region: c.Region, Path: m.Path}
		p := t.parameter(id)
		v, ok := t.state.parameterVersion(id, m.Number)
		if !ok || p == nil || v.KeyARN == "" {
			return false
		}
		next := *v
		next.Value, next.KeyID, next.KeyARN, next.FirstHash = m.Value, m.KeyID, m.KeyARN, v.firstHash()
		t.put(tableParameterVersions, &next)
		t.put(tableParameters, new(*p))
	}
	return true
}

// firstHash identifies the version's value, however often it has moved.
func (v *ParameterVersion) firstHash() [32]byte {
	if v.FirstHash != [32]byte{} {
		return v.FirstHash
	}
	return sha256.Sum256(v.Value)
}

func (c *MoveValues) moveKMIP(t *txn) bool {
	for _, m := range c.KMIPObjects {
		o := t.state.kmipObject(KMIPGroup{Account: c.Account, Region: c.Region, Name: m.Name}, m.ID)
		if o == nil {
			return false
		}
		next := *o
		next.Key = m.Keys[0]
		t.put(tableKMIPObjects, &next)
	}
	for _, m := range c.KMIPClients {
		client, ok := t.state.get(tableKMIPClients, c.Account, m.Name).(*KMIPClient)
		if !ok {
			return false
		}
		next := *client
		next.Key = m.Key
		t.put(tableKMIPClients, &next)
	}
	return true
}
