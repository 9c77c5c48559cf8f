package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A BackupKey is a key extracted from a backup: its metadata, materials and tags, but not its policy
// or grants. Its secrets are sealed under the keyring, as in the state.
type BackupKey struct {
	Key       Key        `cbor:"1,keyasint"`
	Materials []Material `cbor:"2,keyasint"`
	Tags      []Tag      `cbor:"3,keyasint,omitempty"`
	// Service is the service of an AWS managed key, such as "s3".
	Service string `cbor:"4,keyasint,omitempty"`
	// Retired has the retirements of its materials. The cluster may lack them after a rollback.
	Retired []KeptRetirement `cbor:"5,keyasint,omitempty"`
}

// BackupKey returns a key in the form in which it is restored: disabled, and without a scheduled
// deletion or rotation. A multi-Region key becomes the primary of a set without replicas. An AWS
// managed key stays enabled and keeps its rotation, because no caller could set them. ok is false if
// there is no such key.
func (v *View) BackupKey(region, id string) (kept *BackupKey, ok bool) {
	k, found := v.Key(region, id)
	if !found {
		return nil, false
	}
	out := &BackupKey{Key: *k, Tags: v.Tags(region, id)}
	out.Key.Replica, out.Key.OnDemandCount = false, v.Primary(k).OnDemandCount
	out.Key.ModIndex, out.Key.PolicyHash = 0, [32]byte{}
	out.Key.DeletionDate, out.Key.PendingWindow, out.Key.RotationPeriod, out.Key.NextRotation, out.Key.OnDemandStart = 0, 0, 0, 0, 0
	out.Key.State = awstypes.Disabled
	if k.CurrentMaterial == "" || k.Incomplete {
		out.Key.State = awstypes.PendingImport
	}
	if k.Manager == awstypes.ManagerAWS {
		out.Key.State, out.Key.RotationPeriod, out.Key.NextRotation = awstypes.Enabled, k.RotationPeriod, k.NextRotation
		out.Service = v.serviceOf(k)
	}
	materials, _ := v.Materials(k.MaterialOwner(), 0, maxListed)
	for _, m := range materials {
		plain := *m
		plain.ModIndex = 0
		out.Materials = append(out.Materials, plain)
		if r, ok := v.Retirement(k.ID, m.ID); ok {
			out.Retired = append(out.Retired, KeptRetirement{m.ID, r.Created})
		}
	}
	return out, true
}

// serviceOf returns the service of an AWS managed key. One that was restored without its alias names the
// service only in its description.
func (v *View) serviceOf(k *Key) string {
	for _, alias := range indexed[*Alias](v.root, aliasesByKey, k.Account, k.Region, k.ID) {
		if service, ok := strings.CutPrefix(alias.Name, awstypes.ManagedAliasPrefix); ok {
			return service
		}
	}
	_, rest, _ := strings.Cut(k.Description, "the service ")
	service, _, _ := strings.Cut(rest, " ")
	return service
}

// Encode returns the encoding of the key that DecodeBackupKey reads.
func (k *BackupKey) Encode() []byte {
	var b bytes.Buffer
	encode(&b, k)
	return b.Bytes()
}

// DecodeBackupKey returns the key that Encode has written. Errors wrap ErrUndecodable or
// ErrInconsistent.
func DecodeBackupKey(text []byte) (*BackupKey, error) {
	k := new(BackupKey)
	if err := decode(text, k); err != nil {
		return nil, err
	}
	if err := k.check(); err != nil {
		return nil, errors.Join(ErrInconsistent, err)
	}
	return k, nil
}

func (k *BackupKey) check() error {
	if k.Service == "" {
		return k.checkCustomerKey()
	}
	key := &k.Key
	plain := key.Spec == awstypes.SymmetricDefault && key.Origin == awstypes.OriginKMS && !key.MultiRegion && len(k.Tags) == 0
	rotates := key.RotationPeriod == ManagedRotation && key.NextRotation > 0
	if key.Manager != awstypes.ManagerAWS || key.State != awstypes.Enabled || !plain || !rotates || !awstypes.ValidServiceName(k.Service) {
		return errors.New("not an AWS managed key")
	}
	rest := *k
	rest.Key.Manager, rest.Key.State = awstypes.ManagerCustomer, awstypes.Disabled
	rest.Key.RotationPeriod, rest.Key.NextRotation = 0, 0
	return rest.checkCustomerKey()
}

func (k *BackupKey) checkCustomerKey() error {
	key := &k.Key
	switch {
	case !awstypes.ValidKeyID(key.ID) || !awstypes.ValidAccount(key.Account) || !awstypes.ValidRegion(key.Region):
		return errors.New("a key without a valid id, account and Region")
	case key.Spec == "" || key.Usage == "" || key.Manager != awstypes.ManagerCustomer || key.Replica || key.ModIndex != 0 || !key.fitsOrigin():
		return errors.New("not a key that can be restored")
	case key.MultiRegion && !strings.HasPrefix(key.ID, "mrk-"):
		return errors.New("a multi-Region key without the id of one")
	case key.DeletionDate != 0 || key.PendingWindow != 0 || key.RotationPeriod != 0 || key.NextRotation != 0 || key.OnDemandStart != 0:
		return errors.New("a restored key with a deletion or a rotation")
	case key.State != awstypes.Disabled && (key.State != awstypes.PendingImport || key.Origin != awstypes.OriginExternal):
		return errors.New("a restored key is disabled")
	}
	current := key.CurrentMaterial == ""
	for i := range k.Materials {
		m := &k.Materials[i]
		if m.KeyID != key.ID || len(m.ID) != 64 || m.ModIndex != 0 || m.Region != key.materialRegion() || i > 0 && m.Seq <= k.Materials[i-1].Seq {
			return errors.New("a key whose materials are not its own")
		}
		current = current || m.ID == key.CurrentMaterial
	}
	if !current {
		return errors.New("a key without its material")
	}
	return nil
}

// RestoreKey restores a deleted key, with the policy given in the command. It is refused with
// AlreadyExistsException if the key exists. It is refused with ConflictException if a related key
// exists, because ReplicateKey can then recreate the key with the set's current materials. For a
// key in a custom key store, the store must exist and no other key may use the external key. An AWS
// managed key gets its alias only if that is free.
type RestoreKey struct {
	Kept   BackupKey `cbor:"1,keyasint"`
	Policy string    `cbor:"2,keyasint"`
	// EndsAgreement removes the account's agreement to the restore.
	EndsAgreement bool `cbor:"3,keyasint,omitempty"`
}

func (c RestoreKey) command() (Type, uint8) {
	if len(c.Kept.Retired) > 0 {
		return TypeRestoreKey, 5
	}
	if c.EndsAgreement || c.Kept.Service != "" {
		return TypeRestoreKey, 4
	}
	if c.Kept.Key.External != nil {
		return TypeRestoreKey, 3
	}
	if c.Kept.Key.MultiRegion {
		return TypeRestoreKey, 2
	}
	return TypeRestoreKey, 1
}

func (c RestoreKey) check() error {
	if c.Kept.Key.PolicyHash != sha256.Sum256([]byte(c.Policy)) {
		return errors.New("a key whose policy hash is not its policy's")
	}
	return c.Kept.check()
}

func restoreKey(t *txn, c *RestoreKey) (*awstypes.Error, error) {
	k := &c.Kept.Key
	if refusal := t.checkNewKey(&CreateKey{Key: *k, Policy: c.Policy, Tags: c.Kept.Tags}); refusal != nil {
		return refusal, nil
	}
	exists := t.state.get(tableKeys, k.Region, k.ID) != nil
	if related := t.related(k); !exists && len(related) > 0 {
		return conflictError("The related key " + related[0].ARN() + " exists. Replicate its primary key to " + k.Region + " instead."), nil
	}
	if exists || len(t.owned(materialsByKey, k.MaterialOwner())) > 0 {
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The key " + k.ARN() + " exists."}, nil
	}
	if refusal := t.checkExternal(k); refusal != nil {
		return refusal, nil
	}
	for i := range c.Kept.Materials {
		t.put(tableMaterials, &c.Kept.Materials[i])
	}
	t.restoreRetirements(k, c.Kept.Materials, c.Kept.Retired)
	t.putNewKey(k, c.Policy, c.Kept.Tags)
	t.traceRestore(RestoreHash(k.ID, ""))
	alias := awstypes.ManagedAliasPrefix + c.Kept.Service
	if c.Kept.Service != "" && t.state.get(tableAliases, k.Account, k.Region, alias) == nil {
		t.put(tableAliases, &Alias{Account: k.Account, Region: k.Region, Name: alias, KeyID: k.ID, Created: t.now, Updated: t.now})
	}
	if c.EndsAgreement {
		t.endAgreement(k.Account, k.ARN())
	}
	return nil, nil
}

// HasKeyID reports whether a key of any account and Region has the ID. It scans all keys.
func (s *Snapshot) HasKeyID(id string) bool {
	suffix := []byte("/" + id)
	var buf []byte
	for k := range s.root.tables[tableKeys].eachStored {
		buf = k.appendID(buf[:0])
		if bytes.HasSuffix(buf, suffix) {
			return true
		}
	}
	return false
}

// RestoreMaterials gives a key with origin AWS_KMS back the rotated materials that a restore
// removed, so that they can decrypt again. The key's current material, state and policy are
// unchanged. It is refused with AlreadyExistsException if the key already has all of them.
type RestoreMaterials struct {
	Account   string     `cbor:"1,keyasint"`
	Region    string     `cbor:"2,keyasint"`
	KeyID     string     `cbor:"3,keyasint"`
	Materials []Material `cbor:"4,keyasint"`
	// EndsAgreement is as in RestoreKey, and Retired as in BackupKey.
	EndsAgreement bool             `cbor:"5,keyasint,omitempty"`
	Retired       []KeptRetirement `cbor:"6,keyasint,omitempty"`
}

func (c RestoreMaterials) command() (Type, uint8) {
	if len(c.Retired) > 0 {
		return TypeRestoreMaterials, 3
	}
	if c.EndsAgreement {
		return TypeRestoreMaterials, 2
	}
	return TypeRestoreMaterials, 1
}

func (c RestoreMaterials) check() error {
	for i := range c.Materials {
		m := &c.Materials[i]
		switch {
		case m.KeyID != c.KeyID || len(m.ID) != 64 || !m.Present() || m.ModIndex != 0:
			return errors.New("not a material of the key")
		case m.ValidTo != 0 || m.Description != "" || m.Pending || m.Region != "" || len(m.Public) != 0:
			return errors.New("not the material of a rotation")
		case slices.ContainsFunc(c.Materials[:i], func(o Material) bool { return o.ID[:materialPrefix] == m.ID[:materialPrefix] }):
			return errors.New("a material twice")
		}
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func restoreMaterials(t *txn, c *RestoreMaterials) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	if k.Origin != awstypes.OriginKMS || k.Spec != awstypes.SymmetricDefault {
		return conflictError("The key " + k.ARN() + " exists, and only symmetric keys of origin AWS_KMS get material back."), nil
	}
	seq := t.nextSeq(k.ID)
	for _, m := range c.Materials {
		if t.state.material(k, m.ID) == nil {
			m.Seq = seq + uint32(len(t.changes))
			t.put(tableMaterials, &m)
		}
	}
	if len(t.changes) == 0 {
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The key " + k.ARN() + " exists."}, nil
	}
	t.createdIDs = []string{k.ID, strconv.Itoa(len(t.changes))}
	t.restoreRetirements(k, c.Materials, c.Retired)
	if c.EndsAgreement {
		t.endAgreement(k.Account, k.ARN())
	}
	return nil, nil
}
