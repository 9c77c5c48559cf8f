package fsm

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// changeOfEncryption names a secret, parameter or KMIP object with a value that the two states have
// under different key material.
const changeOfEncryption = "encryption"

// planMovedValues chooses and lists the encryption of such values. It comes last, because it amends the
// records that the rest of the plan leaves.
func (p *restorePlan) planMovedValues() (refusal *awstypes.Error) {
	listed := map[Change]bool{}
	for _, table := range [...]uint8{tableSecretVersions, tableParameterVersions, tableKMIPObjects} {
		eachPair(p.live.tables[table], p.backup.tables[table], func(d pair) {
			if refusal != nil || !isMoved(d) {
				return
			}
			after := p.outcome(table, d)
			if after == nil {
				return
			}
			c := p.live.ownerChange(d.live)
			c.Kind = changeOfEncryption
			c.Fate, refusal = p.encrypt(table, d, after)
			if !listed[c] {
				listed[c] = true
				p.changes = append(p.changes, c)
			}
		})
	}
	return refusal
}

// encrypt chooses the encryption of after, which is what the plan leaves of a moved value.
func (p *restorePlan) encrypt(table uint8, d pair, after record) (Fate, *awstypes.Error) {
	if p.hasLeftEndedKey(d) {
		if !p.keepsNewer && slices.ContainsFunc(ciphertextsOnlyOf(d.live, d.backup), p.removesMaterialOf) {
			return "", errMovedToRemovedKey(p.live.ownerChange(d.live).Name)
		}
		next := withEncryptionOf(d.live, after)
		if version, ok := next.(*SecretVersion); ok {
			version.Keys = ciphertextsOf(d.live)
		}
		p.write(table, next)
		return FateKept, nil
	}
	fate := p.encryptionFate(d)
	if fate == FateKept {
		p.write(table, withEncryptionOf(d.live, after))
	} else if isMoved(pair{after, d.backup}) { // a kept parameter has all its live versions
		p.write(table, withEncryptionOf(d.backup, after))
	}
	return fate, nil
}

func (w WrappedKey) sameBlob(other WrappedKey) bool { return bytes.Equal(w.Blob, other.Blob) }

func isMoved(d pair) bool {
	if d.live == nil || d.backup == nil {
		return false
	}
	_, isObject := d.live.(*KMIPObject)
	return !slices.EqualFunc(ciphertextsOf(d.live), ciphertextsOf(d.backup), WrappedKey.sameBlob) && (isObject || sameValue(d.live, d.backup))
}

// ciphertextsOf returns the parts of a version or KMIP object that depend on KMS keys.
func ciphertextsOf(value record) []WrappedKey {
	switch v := value.(type) {
	case *SecretVersion:
		return v.Keys
	case *ParameterVersion:
		return []WrappedKey{{KeyARN: v.KeyARN, Blob: v.Value}}
	}
	return []WrappedKey{value.(*KMIPObject).Key}
}

// encryptionFate prefers the backup's encryption, because the live key may be an attacker's, and is
// disabled if it is newer. The live one matters only if the backup alone cannot guarantee the value.
func (p *restorePlan) encryptionFate(d pair) Fate {
	live, old := ciphertextsOf(d.live), ciphertextsOf(d.backup)
	switch {
	case slices.ContainsFunc(old, p.backup.hasLastingKey),
		!slices.ContainsFunc(live, p.live.hasCompleteKey) && !slices.ContainsFunc(live, p.backup.hasCompleteKey):
		return FateReverted
	case p.keepsNewer:
		return FateKept
	}
	return FateRemoved
}

// hasLastingKey reports whether the key needs nothing outside the state, and is not about to be deleted.
// An imported key does not count: it becomes unusable when any of its materials expires, even a kept one.
func (r *root) hasLastingKey(w WrappedKey) bool {
	k, ok := r.wrappingKey(w)
	return ok && k.External == nil && k.Origin != awstypes.OriginExternal && !k.awaitsDeletion()
}

func (r *root) hasCompleteKey(w WrappedKey) bool {
	k, ok := r.wrappingKey(w)
	return ok && !k.Incomplete && k.State != awstypes.PendingImport
}

func (r *root) wrappingKey(w WrappedKey) (*Key, bool) {
	region, id := w.keyID()
	k, ok := r.get(tableKeys, region, id).(*Key)
	return k, ok
}

func (w WrappedKey) keyID() (region, id string) {
	arn, _ := awstypes.ParseARN(w.KeyARN)
	return arn.Region, strings.TrimPrefix(arn.Resource, "key/")
}

// withEncryptionOf returns a copy of a value that is encrypted like source. A secret's version also keeps
// its own keys, as far as it has room.
func withEncryptionOf(source, value record) record {
	switch v := value.(type) {
	case *SecretVersion:
		next := *v
		next.Keys = slices.Clone(ciphertextsOf(source))
		for _, own := range v.Keys {
			if len(next.Keys) < MaxWrappedKeys && !slices.ContainsFunc(next.Keys, func(k WrappedKey) bool { return k.KeyARN == own.KeyARN }) {
				next.Keys = append(next.Keys, own)
			}
		}
		return &next
	case *KMIPObject:
		next := *v
		next.Key = source.(*KMIPObject).Key
		return &next
	}
	return new(*source.(*ParameterVersion))
}

// ownerChange names the resource that has a value.
func (r *root) ownerChange(value record) Change {
	switch v := value.(type) {
	case *SecretVersion:
		return valueChange(r.secretNamed(v.Account, v.Region, v.Name))
	case *ParameterVersion:
		return Change{Name: v.ARN(), Account: v.Account, Region: v.Region}
	}
	o := value.(*KMIPObject)
	return Change{Name: o.ARN(), Account: o.Group.Account, Region: o.Group.Region}
}
