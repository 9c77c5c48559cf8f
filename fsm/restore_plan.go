package fsm

import (
	"cmp"
	"crypto/sha256"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Fate is the effect of a restore on a resource: removed, revived, reverted and so on.
type Fate string

// The values of Fate.
const (
	FateRemoved  Fate = "removed"  // only the live state has it
	FateRevived  Fate = "revived"  // only the backup has it
	FateReverted Fate = "reverted" // both have it, and the backup's version wins
	FateKept     Fate = "kept"     // only the live state has it, and it stays; a key is disabled
	// FateSuperseded is for a secret, parameter or version of the backup that yields to kept ones.
	FateSuperseded Fate = "superseded"
	// FateEnded and FateReinstated are for an Ending that the restore keeps or undoes.
	FateEnded      Fate = "ended"
	FateReinstated Fate = "reinstated"
)

// The kinds of changes that concern key material.
const (
	ChangeOfKey        = "key"
	ChangeOfMaterial   = "key material"
	ChangeOfRetirement = "retirement of key material"
)

// A Change describes the effect of a restore on one resource. Changes are hashed into RestoreState
// and stored in the state, so their wording and order are part of version 2 of that command.
type Change struct {
	Fate Fate   `cbor:"1,keyasint" json:"change"`
	Kind string `cbor:"2,keyasint" json:"type"`
	// Name is the resource's ARN, or its ID if it has none.
	Name string `cbor:"3,keyasint" json:"name"`
	// Of is the ARN of the key that a material or grant belongs to, of an access key's user, or
	// of a version's secret or parameter.
	Of      string `cbor:"4,keyasint,omitempty" json:"of,omitempty"`
	Account string `cbor:"5,keyasint" json:"accountId"`
	// Region is empty for resources of IAM and of the cluster.
	Region string `cbor:"6,keyasint,omitempty" json:"region,omitempty"`
}

// LosesMaterial reports whether ciphertexts may become unreadable through the change.
func (c *Change) LosesMaterial() bool {
	return c.Fate == FateRemoved && (c.Kind == ChangeOfKey || c.Kind == ChangeOfMaterial)
}

// DigestChanges returns the hash with which RestoreState verifies the list that the operator
// reviewed. It omits kept resources, so that clients may add keys and values in the meantime.
func DigestChanges(changes []Change) [32]byte {
	h := sha256.New()
	var line []byte
	for i := range changes {
		c := &changes[i]
		if c.Fate == FateKept || c.isOmittedVersion() {
			continue
		}
		line = line[:0]
		for _, field := range [...]string{string(c.Fate), c.Kind, c.Name, c.Of, c.Account, c.Region} {
			line = append(append(line, field...), 0)
		}
		h.Write(line)
	}
	return [32]byte(h.Sum(nil))
}

// restoreRules are what the options and the version of a RestoreState ask for.
type restoreRules struct {
	keepsNewer, movesValues, keepsCompromises, findsEndings bool
	choice                                                  RevocationChoice
	// now is when new waiting periods begin.
	now int64
	// revivedUntil is the result of Cluster.revivedUntil for the backup.
	revivedUntil int64
}

// A restorePlan compares the live state with a backup. It changes neither.
type restorePlan struct {
	restoreRules
	live, backup *root
	// keys and materials are the records of these tables that differ.
	keys, materials []pair
	// owners has the backup's key for the owner of each material that differs; nil unless both
	// states have that key.
	owners              map[string]*Key
	secrets, parameters valueDiff
	kmipObjects         []pair
	// superseded marks the backup's secrets and parameters that yield to kept ones.
	superseded map[record]bool
	// released has a policy's hash for each use of it that the plan removes from the backup.
	released [][32]byte
	// writes turn the backup's tables into those that the restore leaves behind. overlay finds them
	// by table and ID.
	writes  []change
	overlay map[string]record
	changes []Change
	endings []Ending
	// replaced is the hash of what noteReplaced has seen.
	replaced [32]byte
}

func planRestore(live, backup *root, rules restoreRules) (*restorePlan, *awstypes.Error) {
	p := &restorePlan{restoreRules: rules, live: live, backup: backup}
	p.keys, p.materials = differing(tableKeys, live, backup), differing(tableMaterials, live, backup)
	p.findOwners()
	p.secrets = p.diffValues(tableSecrets, tableSecretVersions)
	p.parameters = p.diffValues(tableParameters, tableParameterVersions)
	p.kmipObjects = p.diffKMIPObjects()
	if refusal := p.amendBackup(); refusal != nil {
		return nil, refusal
	}
	p.list()
	p.listValues(&p.secrets, tableSecrets, tableSecretVersions)
	p.listValues(&p.parameters, tableParameters, tableParameterVersions)
	p.listKMIPObjects()
	if p.movesValues {
		if refusal := p.planMovedValues(); refusal != nil {
			return nil, refusal
		}
	}
	if p.keepsCompromises {
		p.keepCompromises()
	}
	return p, nil
}

// amendBackup writes what is newer than the backup, and what was ended since, over its records.
func (p *restorePlan) amendBackup() *awstypes.Error {
	p.overlay = map[string]record{}
	if p.keepsNewer {
		if refusal := p.keepNewer(); refusal != nil {
			return refusal
		}
		p.keepValues()
	}
	if p.findsEndings {
		if refusal := p.planRevocations(); refusal != nil {
			return refusal
		}
	}
	for _, hash := range p.released { // last, because keepPolicy cannot follow a removal
		p.releasePolicy(hash)
	}
	return nil
}

// keyIDSize is the length of every key's ID.
const keyIDSize = 36

// findOwners fills owners. It scans the keys, because a material does not name its key's Region.
func (p *restorePlan) findOwners() {
	if len(p.materials) == 0 {
		return
	}
	p.owners = map[string]*Key{}
	for _, m := range p.materials {
		p.owners[cmp.Or(m.live, m.backup).(*Material).Owner()] = nil
	}
	var id []byte
	eachPair(p.live.tables[tableKeys], p.backup.tables[tableKeys], func(k pair) {
		if k.live == nil || k.backup == nil {
			return
		}
		id = k.backup.appendID(id[:0])
		for _, owner := range [...][]byte{id, id[max(0, len(id)-keyIDSize):]} {
			if found, wanted := p.owners[string(owner)]; wanted && found == nil {
				p.owners[string(owner)] = unpacked(k.backup).(*Key)
			}
		}
	})
}

// listedTables are the tables whose changes are listed record by record. Keys, materials and tags
// are handled separately, and a changed policy text appears as a change of the resource that has
// the policy.
var listedTables = []uint8{
	tableConfig, tableAccounts, tableAccessKeys, tableIdentities, tableManagedPolicies, tableInstanceProfiles,
	tableOpenIDProviders, tableSAMLProviders, tableKeyStores, tableCustomStores, tableAliases, tableGrants,
	tableParameterSettings, tableKMIPClients, tableSubjectBlocks, tableSignOn, tableRetirements,
}

// list adds the removed, revived and reverted resources to the changes.
func (p *restorePlan) list() {
	for _, table := range listedTables {
		for _, d := range differing(table, p.live, p.backup) {
			if fate, ok := p.fate(table, d); ok {
				p.addPair(fate, d)
			}
		}
	}
	for _, d := range p.keys {
		if fate, ok := p.fate(tableKeys, d); ok {
			p.addPair(fate, d)
		}
	}
	for _, d := range differing(tableTags, p.live, p.backup) {
		tags := cmp.Or(d.live, d.backup).(*tagSet)
		key := pair{p.live.get(tableKeys, tags.Region, tags.KeyID), p.backup.get(tableKeys, tags.Region, tags.KeyID)}
		if key.live == nil || key.backup == nil {
			continue
		}
		if _, listed := p.fate(tableKeys, key); !listed {
			p.addPair(FateReverted, key)
		}
	}
	for _, d := range p.materials {
		m := cmp.Or(d.live, d.backup).(*Material)
		key := p.owners[m.Owner()]
		if key == nil { // it is added or removed together with its key
			continue
		}
		if fate, ok := p.fate(tableMaterials, d); ok {
			p.addMaterial(fate, key, m)
		}
	}
}

// fate returns the restore's effect on a record. ok is false if the restore leaves it unchanged or
// keeps it. A material without its secret counts as absent.
func (p *restorePlan) fate(table uint8, d pair) (_ Fate, ok bool) {
	before, after := d.live, d.backup
	if written, ok := p.written(table, cmp.Or(before, after)); ok {
		if after == nil {
			return "", false
		}
		after = written
	}
	if table == tableMaterials {
		before, after = ifPresent(before), ifPresent(after)
	}
	switch {
	case sameContent(table, before, after):
		return "", false
	case after == nil:
		return FateRemoved, true
	case before == nil, isClosed(before) && !isClosed(after):
		return FateRevived, true
	}
	return FateReverted, true
}

func ifPresent(material record) record {
	if m, ok := material.(*Material); ok && m.Present() {
		return m
	}
	return nil
}

func isClosed(rec record) bool {
	a, ok := rec.(*Account)
	return ok && a.Status == StatusClosed
}

func (p *restorePlan) addMaterial(fate Fate, k *Key, m *Material) {
	c := materialChange(k, m)
	c.Fate = fate
	p.changes = append(p.changes, c)
}

func materialChange(k *Key, m *Material) Change {
	return Change{Kind: ChangeOfMaterial, Name: m.ID, Of: k.ARN(), Account: k.Account, Region: k.Region}
}

// add lists a record of listedTables, or a key.
func (p *restorePlan) add(fate Fate, rec record) {
	c := p.name(rec)
	c.Fate = fate
	p.changes = append(p.changes, c)
}

// addPair is add for a record that differs.
func (p *restorePlan) addPair(fate Fate, d pair) {
	p.add(fate, cmp.Or(d.backup, d.live))
	if fate == FateReverted {
		p.noteReplaced(d.live)
	}
}

// name returns the change of such a record, without its fate.
func (p *restorePlan) name(rec record) (c Change) {
	switch r := rec.(type) {
	case *Config:
		c = Change{Kind: "settings", Name: "of the cluster"}
		if meta, ok := p.live.get(tableMeta, "cluster").(*Cluster); ok {
			c.Account = meta.OperatorAccount
		}
	case *Account:
		c = Change{Kind: "account", Name: r.ID, Account: r.ID}
	case *AccessKey:
		c = Change{Kind: "access key", Name: r.ID, Of: p.holder(r), Account: r.Account}
	case *Identity:
		c = Change{Kind: "identity", Name: r.ARN(), Account: r.Account}
	case *ManagedPolicy:
		c = Change{Kind: "policy", Name: r.ARN(), Account: r.Account}
	case *InstanceProfile:
		c = Change{Kind: "instance profile", Name: r.ARN(), Account: r.Account}
	case *OpenIDProvider:
		c = Change{Kind: "identity provider", Name: r.ARN(), Account: r.Account}
	case *SAMLProvider:
		c = Change{Kind: "identity provider", Name: r.ARN(), Account: r.Account}
	case *SubjectBlock:
		c = Change{Kind: "blocked subject", Name: r.Subject, Of: r.Issuer, Account: r.Account}
	case *Retirement:
		c = Change{Kind: ChangeOfRetirement, Name: r.MaterialID, Of: r.KeyARN(), Account: r.Account, Region: r.Region}
	case *SignOn:
		c = Change{Kind: "single sign-on", Name: r.Issuer, Account: r.Account}
	case *XKSProxyStore:
		c = Change{Kind: "key store", Name: r.Name, Account: r.Account}
	case *KMIPClient:
		c = Change{Kind: "KMIP client", Name: r.ARN(), Account: r.Account, Region: r.Region}
	case *CustomKeyStore:
		c = Change{Kind: "custom key store", Name: r.ID, Account: r.Account, Region: r.Region}
	case *Alias:
		c = Change{Kind: "alias", Name: r.ARN(), Account: r.Account, Region: r.Region}
	case *Grant:
		c = Change{Kind: "grant", Name: r.ID, Of: awstypes.KeyARN(r.Region, r.Account, r.KeyID), Account: r.Account, Region: r.Region}
	case *ParameterSetting:
		c = Change{Kind: "service setting", Name: r.ID, Account: r.Account, Region: r.Region}
	case *Key:
		c = Change{Kind: ChangeOfKey, Name: r.ARN(), Account: r.Account, Region: r.Region}
	}
	return c
}

// holder returns the ARN of an access key's user; empty for the credential of a key store.
func (p *restorePlan) holder(k *AccessKey) string {
	if k.Type == awstypes.PrincipalRoot {
		return "arn:" + awstypes.Partition + ":iam::" + k.Account + ":root"
	}
	user := cmp.Or(p.backup.get(tableIdentities, k.UniqueID), p.live.get(tableIdentities, k.UniqueID))
	if user, ok := user.(*Identity); ok && k.Type == awstypes.PrincipalUser {
		return user.ARN()
	}
	return ""
}

func overlayID(table uint8, rec record) string { return string(rec.appendID([]byte{table})) }

// write adds or replaces a record in the overlay on the backup's tables.
func (p *restorePlan) write(table uint8, rec record) {
	p.writes = append(p.writes, change{table: table, rec: rec})
	p.overlay[overlayID(table, rec)] = rec
}

// remove marks a record of the backup as deleted in the overlay.
func (p *restorePlan) remove(table uint8, rec record) {
	p.writes = append(p.writes, change{table: table, rec: rec, drop: true})
	p.overlay[overlayID(table, rec)] = nil
}

// written returns the overlay's record with the ID of rec, or nil if that record was removed. ok is
// false if the overlay has no such entry.
func (p *restorePlan) written(table uint8, rec record) (_ record, ok bool) {
	if len(p.overlay) == 0 {
		return nil, false
	}
	rec, ok = p.overlay[overlayID(table, rec)]
	return rec, ok
}
