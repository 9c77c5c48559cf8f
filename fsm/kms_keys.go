package fsm

import (
	"crypto/sha256"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Key is a KMS key: the metadata that DescribeKey returns, and the state that governs its use.
type Key struct {
	Versioned
	Account     string              `cbor:"1,keyasint"`
	Region      string              `cbor:"2,keyasint"`
	ID          string              `cbor:"3,keyasint"`
	Created     int64               `cbor:"4,keyasint"` // milliseconds since 1970
	Description string              `cbor:"5,keyasint,omitempty"`
	Spec        awstypes.KeySpec    `cbor:"6,keyasint"`
	Usage       awstypes.KeyUsage   `cbor:"7,keyasint"`
	Origin      awstypes.Origin     `cbor:"8,keyasint"`
	Manager     awstypes.KeyManager `cbor:"9,keyasint"`
	// State is never Unavailable: that is derived from the state of a key's
	// custom key store (View.StateOf).
	State       awstypes.KeyState `cbor:"10,keyasint"`
	MultiRegion bool              `cbor:"11,keyasint,omitempty"`
	// PolicyHash is the SHA-256 hash of the key policy's text.
	PolicyHash [32]byte `cbor:"12,keyasint"`
	// CurrentMaterial is the ID of the material that encrypts, 64 hexadecimal digits; empty when
	// the key has none.
	CurrentMaterial string `cbor:"13,keyasint,omitempty"`
	// DeletionDate is when the key may be destroyed, in milliseconds since 1970; 0
	// unless it is pending deletion.
	DeletionDate int64 `cbor:"14,keyasint,omitempty"`
	// PendingWindow is the waiting period that the deletion was scheduled with, in
	// days.
	PendingWindow uint16 `cbor:"15,keyasint,omitempty"`
	// RotationPeriod is the period of automatic rotation in days, or 0 if that is disabled. It
	// survives a scheduled deletion that is canceled.
	RotationPeriod uint16 `cbor:"16,keyasint,omitempty"`
	// NextRotation is when the next automatic rotation is due, in milliseconds since 1970;
	// 0 without automatic rotation.
	NextRotation int64 `cbor:"17,keyasint,omitempty"`
	// OnDemandStart is when a still outstanding on-demand rotation was requested, in milliseconds
	// since 1970; 0 if there is none.
	OnDemandStart int64 `cbor:"18,keyasint,omitempty"`
	// OnDemandCount counts the on-demand rotations over the key's lifetime.
	OnDemandCount uint8 `cbor:"19,keyasint,omitempty"`
	// Replica is set for a multi-Region key that is not the primary of its set.
	Replica bool `cbor:"26,keyasint,omitempty"`
	// ValidTo is when the first of the key's imported materials expires, in milliseconds
	// since 1970. A pending one does not count. 0 if none expires.
	ValidTo int64 `cbor:"30,keyasint,omitempty"`
	// NextExpiry is like ValidTo, but the pending material counts.
	NextExpiry int64 `cbor:"31,keyasint,omitempty"`
	// PendingMaterial is the ID of the imported material that is pending rotation.
	PendingMaterial string `cbor:"32,keyasint,omitempty"`
	// Incomplete is set if an imported material was deleted or has expired.
	Incomplete bool `cbor:"33,keyasint,omitempty"`
	// External is nil unless the key is in a custom key store.
	External *ExternalKey `cbor:"34,keyasint,omitempty"`
}

func (k *Key) appendID(dst []byte) []byte { return appendJoined(dst, k.Region, k.ID) }

// ARN is the key's ARN.
func (k *Key) ARN() string { return awstypes.KeyARN(k.Region, k.Account, k.ID) }

func keyIndexEntries(rec record) []indexEntry {
	k := rec.(*Key)
	p := indexEntry{index: keysByOwner, owner: k.Account + "/" + k.Region, key: k.ID, keyOnly: true}
	if k.Manager == awstypes.ManagerCustomer {
		p.weight = 1
	}
	indexEntries := append([]indexEntry{p}, k.relatedIndexEntries()...)
	indexEntries = append(indexEntries, k.dueIndexEntries()...)
	if k.Manager == awstypes.ManagerAWS {
		indexEntries = append(indexEntries, indexEntry{index: managedKeys, owner: k.Account, key: k.Region + "/" + k.ID, keyOnly: true})
	}
	if alias, ok := strings.CutPrefix(k.Description, awstypes.UnfinishedPrefix); ok {
		indexEntries = append(indexEntries, indexEntry{index: unfinishedKeys, owner: p.owner, key: unfinishedKey(alias, k.ID), keyOnly: true})
	}
	if x := k.External; x != nil {
		indexEntries = append(indexEntries, indexEntry{index: keysByStore, owner: p.owner + "/" + x.Store, key: x.ID, keyOnly: true})
	}
	return indexEntries
}

// materialPrefix is the number of leading digits of a material's ID that identify it within its
// key. They encode the 16 bytes that a ciphertext carries.
const materialPrefix = 32

// Material is one generation of a key's material, sealed under a term of the
// keyring. The machine parses neither the secret nor the public key.
type Material struct {
	Versioned
	KeyID   string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"` // 64 hexadecimal digits
	Created int64  `cbor:"3,keyasint"` // milliseconds since 1970
	// Sealed is empty for an imported material that was deleted or has expired.
	Sealed []byte `cbor:"4,keyasint"`
	// Seq numbers the generations of one key; 0 is the first.
	Seq uint32 `cbor:"5,keyasint,omitempty"`
	// Rotated is when the key was rotated to this material, in milliseconds since 1970; 0
	// for the first.
	Rotated int64 `cbor:"6,keyasint,omitempty"`
	// RotationType is the type of that rotation; empty for the first.
	RotationType awstypes.RotationType `cbor:"7,keyasint,omitempty"`
	// Public is the public key of an asymmetric key, DER SubjectPublicKeyInfo; empty
	// for all others.
	Public []byte `cbor:"8,keyasint,omitempty"`
	// ValidTo is when an imported material expires, in milliseconds since 1970; 0 if it
	// does not.
	ValidTo int64 `cbor:"30,keyasint,omitempty"`
	// Description is the description of an imported material.
	Description string `cbor:"31,keyasint,omitempty"`
	// Pending is set while an imported material is pending rotation.
	Pending bool `cbor:"32,keyasint,omitempty"`
	// Region is the key's Region if this is imported material of a multi-Region key. It is empty
	// for all other materials.
	Region string `cbor:"33,keyasint,omitempty"`
}

// Owner is the MaterialOwner of the keys that have the material.
func (m *Material) Owner() string { return materialOwner(m.Region, m.KeyID) }

func (m *Material) appendID(dst []byte) []byte {
	return appendJoined(dst, m.Owner(), m.ID[:min(len(m.ID), materialPrefix)])
}

// materialOwner names the owner of materials: a key's ID, with its Region if the key has materials
// of its own.
func materialOwner(region, keyID string) string {
	if region == "" {
		return keyID
	}
	return region + "/" + keyID
}

// MaterialOwner is the argument of View.Material and View.Materials for the key. It is the
// same for related keys, unless each of them imports its own materials.
func (k *Key) MaterialOwner() string { return materialOwner(k.materialRegion(), k.ID) }

// materialRegion returns the value of Material.Region for the key's materials.
func (k *Key) materialRegion() string {
	if k.MultiRegion && k.Origin == awstypes.OriginExternal {
		return k.Region
	}
	return ""
}

func materialIndexEntries(rec record) []indexEntry {
	m := rec.(*Material)
	return []indexEntry{{index: materialsByKey, owner: materialOwner(m.Region, m.KeyID), key: indexKey(uint64(m.Seq))}}
}

// appendJoined appends parts, joined with slashes.
func appendJoined(dst []byte, parts ...string) []byte {
	for i, p := range parts {
		if i > 0 {
			dst = append(dst, '/')
		}
		dst = append(dst, p...)
	}
	return dst
}

// CreateKey creates a key with its material, policy and tags. The leader generated the IDs; if one
// is taken, the command conflicts.
type CreateKey struct {
	Key Key `cbor:"1,keyasint"`
	// Material is nil for a key whose material is imported later.
	Material *Material `cbor:"2,keyasint,omitempty"`
	Policy   string    `cbor:"3,keyasint"`
	Tags     []Tag     `cbor:"4,keyasint,omitempty"`
}

func (c CreateKey) command() (Type, uint8) {
	if c.Key.External != nil {
		return TypeCreateKey, 2
	}
	return TypeCreateKey, 1
}

func (c CreateKey) check() error {
	k := &c.Key
	switch {
	case !awstypes.ValidKeyID(k.ID) || !awstypes.ValidAccount(k.Account) || !awstypes.ValidRegion(k.Region):
		return errors.New("a key without a valid id, account and Region")
	case k.MultiRegion != strings.HasPrefix(k.ID, "mrk-"):
		return errors.New("a multi-Region key's id starts with mrk-, and no other's does")
	case k.ModIndex != 0:
		return errors.New("a key that has an index")
	case k.Spec == "" || k.Usage == "" || k.Manager == "":
		return errors.New("a key without spec, usage or manager")
	case k.PolicyHash != sha256.Sum256([]byte(c.Policy)):
		return errors.New("a key whose policy hash is not its policy's")
	case k.Replica:
		return errors.New("a new key that is a replica")
	case !k.fitsOrigin():
		return errors.New("a key whose external key does not fit its origin and type")
	case k.scheduled():
		return errors.New("a new key with a deletion or a rotation")
	case c.Material == nil:
		return k.checkEmpty()
	}
	return c.Material.checkFirst(k)
}

// scheduled reports whether the leader has to do any work on the key at a later time.
func (k *Key) scheduled() bool {
	return k.DeletionDate != 0 || k.PendingWindow != 0 || k.RotationPeriod != 0 || k.NextRotation != 0 ||
		k.OnDemandStart != 0 || k.OnDemandCount != 0 ||
		k.ValidTo != 0 || k.NextExpiry != 0 || k.PendingMaterial != "" || k.Incomplete
}

// checkEmpty checks a new key that has no material yet.
func (k *Key) checkEmpty() error {
	if k.CurrentMaterial != "" || k.Origin != awstypes.OriginExternal || k.State != awstypes.PendingImport {
		return errors.New("only a key that waits for import has no material")
	}
	return nil
}

// checkFirst checks a new key's material.
func (m *Material) checkFirst(k *Key) error {
	switch {
	case m.KeyID != k.ID || m.ID != k.CurrentMaterial || len(m.ID) != 64:
		return errors.New("a key whose material is not its own")
	case len(m.Sealed) == 0 || m.ModIndex != 0:
		return errors.New("a material that is empty or has an index")
	case m.Seq != 0 || m.Rotated != 0 || m.RotationType != "":
		return errors.New("a first material that was rotated to")
	case m.ValidTo != 0 || m.Description != "" || m.Pending || m.Region != "":
		return errors.New("a first material that was imported")
	case (len(m.Public) != 0) != k.Spec.Asymmetric():
		return errors.New("an asymmetric key has a public key, and no other has one")
	case k.State != awstypes.Enabled || k.Origin != awstypes.OriginKMS && k.Origin != awstypes.OriginKeyStore && k.Origin != awstypes.OriginCloudHSM:
		return errors.New("a new key with material is enabled, and of origin AWS_KMS or in a custom key store")
	}
	return nil
}

func createKey(t *txn, c *CreateKey) (*awstypes.Error, error) {
	k := &c.Key
	if refusal := t.checkNewKey(c); refusal != nil {
		return refusal, nil
	}
	if t.state.get(tableKeys, k.Region, k.ID) != nil || len(t.related(k)) > 0 ||
		c.Material != nil && t.state.get(tableMaterials, k.ID, c.Material.ID[:materialPrefix]) != nil {
		t.conflict = true
		return nil, nil
	}
	if refusal := t.checkExternal(k); refusal != nil {
		return refusal, nil
	}
	if c.Material != nil {
		t.put(tableMaterials, c.Material)
	}
	t.putNewKey(k, c.Policy, c.Tags)
	return t.checkDescription(k), nil
}

// putNewKey writes a new key with its policy and tags.
func (t *txn) putNewKey(k *Key, policy string, tags []Tag) {
	t.put(tableKeys, k)
	t.updatePolicyRefs(nil, [][32]byte{k.PolicyHash}, []string{policy})
	if len(tags) > 0 {
		t.put(tableTags, &tagSet{Region: k.Region, KeyID: k.ID, Tags: tags})
	}
	t.createdIDs = []string{k.ID}
}

// checkNewKey checks the quotas for a new key.
func (t *txn) checkNewKey(c *CreateKey) *awstypes.Error {
	switch {
	case len(c.Policy) > maxPolicy:
		return limitExceeded("The key policy exceeds the maximum size allowed.")
	case len(c.Tags) > maxTags:
		return &awstypes.Error{Code: awstypes.CodeTag, Message: "Too many tags"}
	case c.Key.Manager == awstypes.ManagerCustomer && t.customerKeys(c.Key.Account, c.Key.Region) >= t.keyQuota():
		return errKeyQuota()
	}
	return nil
}

func (t *txn) keyQuota() int { return int(t.state.config().KeysPerRegion) }

// customerKeys counts an account's customer managed keys in a Region.
func (t *txn) customerKeys(account, region string) int {
	if o, _ := t.state.owned(keysByOwner, account, region); o != nil {
		return o.weight
	}
	return 0
}

// CheckKeyQuota returns the quota error that creating another customer managed key would cause, or nil
// if the quota allows one.
func (v *View) CheckKeyQuota(account, region string) *awstypes.Error {
	o, mod := v.root.owned(keysByOwner, account, region)
	if o == nil || o.weight < int(v.Config().KeysPerRegion) {
		return nil
	}
	v.raiseMaxIndex(mod)
	return errKeyQuota()
}

// MostKeys returns the open account and the Region with the most customer managed keys, and their number. It
// examines no key. The read set and MaxIndex do not change, so no decision may depend on it.
func (v *View) MostKeys() (owner Owner, keys int) {
	v.root.indexes[keysByOwner].each(func(rec record) bool {
		o := rec.(*ordered)
		account, region, _ := strings.Cut(o.owner, "/")
		if o.weight > keys && !isClosed(v.root.get(tableAccounts, account)) {
			owner, keys = Owner{account, region}, o.weight
		}
		return true
	})
	return owner, keys
}

func errKeyQuota() *awstypes.Error {
	return limitExceeded("You have exceeded the number of KMS keys allowed for this account and Region.")
}

func limitExceeded(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: message}
}

// SetKeyState implements EnableKey and DisableKey. Account is the key's account, which the error
// message needs if the key no longer exists.
type SetKeyState struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	Enabled bool   `cbor:"4,keyasint"`
}

func (SetKeyState) command() (Type, uint8) { return TypeSetKeyState, 1 }

func (c SetKeyState) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func setKeyState(t *txn, c *SetKeyState) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion, awstypes.PendingImport, awstypes.Creating, awstypes.Updating)
	}
	if refusal != nil {
		return refusal, nil
	}
	to := awstypes.Disabled
	if c.Enabled {
		to = awstypes.Enabled
	}
	if k.State == to {
		return nil, nil
	}
	if c.Enabled && k.Manager == awstypes.ManagerCustomer && t.customerKeys(k.Account, k.Region) > t.keyQuota() {
		return errKeyQuota(), nil
	}
	changed := *k
	changed.State = to
	t.put(tableKeys, &changed)
	return nil, nil
}

// SetKeyDescription implements UpdateKeyDescription.
type SetKeyDescription struct {
	Account     string `cbor:"1,keyasint"`
	Region      string `cbor:"2,keyasint"`
	KeyID       string `cbor:"3,keyasint"`
	Description string `cbor:"4,keyasint"`
}

func (SetKeyDescription) command() (Type, uint8) { return TypeSetKeyDescription, 1 }

func (c SetKeyDescription) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func setKeyDescription(t *txn, c *SetKeyDescription) (*awstypes.Error, error) {
	k, refusal := t.keyNotPendingDeletion(c.Account, c.Region, c.KeyID)
	if refusal != nil || k.Description == c.Description {
		return refusal, nil
	}
	changed := *k
	changed.Description = c.Description
	t.put(tableKeys, &changed)
	return t.checkDescription(&changed), nil
}

// keyNotPendingDeletion returns the account's key, or the refusal if it does not exist or is
// pending deletion.
func (t *txn) keyNotPendingDeletion(account, region, id string) (*Key, *awstypes.Error) {
	k, refusal := t.key(account, region, id)
	if refusal == nil {
		refusal = refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion)
	}
	return k, refusal
}

// key returns the account's key, or the refusal when it has no such key.
func (t *txn) key(account, region, id string) (*Key, *awstypes.Error) {
	k, ok := t.state.get(tableKeys, region, id).(*Key)
	if !ok || k.Account != account {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Key '" + awstypes.KeyARN(region, account, id) + "' does not exist"}
	}
	return k, nil
}

func checkKeyRef(account, region, id string) error {
	if !awstypes.ValidAccount(account) || !awstypes.ValidRegion(region) || !awstypes.ValidKeyID(id) {
		return errors.New("not a key's account, Region and id")
	}
	return nil
}

// stateTexts are the suffixes of the messages of KMSInvalidStateException (AWS: "Key states of AWS
// KMS keys", notes 3, 5, 14 and 15).
var stateTexts = map[awstypes.KeyState]string{
	awstypes.PendingDeletion:        "is pending deletion.",
	awstypes.PendingReplicaDeletion: "is pending replica deletion.",
	awstypes.PendingImport:          "is pending import.",
	awstypes.Creating:               "is creating.",
	awstypes.Updating:               "is updating.",
}

// refuseState refuses a key that is in one of the states.
func refuseState(k *Key, states ...awstypes.KeyState) *awstypes.Error {
	for _, s := range states {
		if k.State == s {
			return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: k.ARN() + " " + stateTexts[s]}
		}
	}
	return nil
}
