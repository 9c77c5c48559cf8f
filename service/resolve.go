package service

import (
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// key resolves key rule i in the View. It caches the result, because the quota check may already
// have resolved the key.
func (r *Request) key(i int, in any) (*Key, error) {
	for ; r.resolved <= i; r.resolved++ {
		r.keys[r.resolved], r.keyErrs[r.resolved] = r.resolve(&r.op.keys[r.resolved], in)
	}
	return &r.keys[i], r.keyErrs[i]
}

// resolve finds the key that a rule refers to (AWS: "Key identifiers (KeyId)"). If the key does not
// exist, or its existence must be hidden from the caller, the result has no record. Authorization
// then denies both cases in the same way.
func (r *Request) resolve(rule *keyRule, in any) (Key, error) {
	switch {
	case rule.inKeyStore:
		return r.resolveStored()
	case rule.retires != nil:
		return r.resolveGrant(rule, in)
	case rule.related != nil:
		return r.resolveRelated(rule, in)
	}
	return r.resolveKey(rule, in)
}

func (r *Request) resolveKey(rule *keyRule, in any) (Key, error) {
	id := rule.id(in)
	var key Key
	if rule.blob != nil {
		key.Blob, key.BlobErr = crypto.ParseBlob(rule.blob(in))
	}
	switch {
	case id == "" && rule.blob != nil:
		return r.resolveBlob(key, rule.blob(in))
	case id == "" && rule.Optional:
		return Key{}, nil
	}
	if strings.HasPrefix(id, "arn:") {
		return key, r.resolveARN(&key, rule, id)
	}
	if strings.HasPrefix(id, awstypes.AliasPrefix) {
		if !rule.Aliases {
			return Key{}, errAlias
		}
		return key, r.resolveAlias(&key, rule, r.Principal.Account, id)
	}
	if !awstypes.ValidKeyID(strings.ToLower(id)) {
		return Key{}, invalidKeyID("'" + id + "'")
	}
	return key, r.resolveID(&key, id)
}

// resolveRelated finds the multi-Region key in another Region that is related to the call's first
// key.
func (r *Request) resolveRelated(rule *keyRule, in any) (Key, error) {
	first, err := r.key(0, in)
	if err != nil || first.Key == nil {
		return Key{}, err
	}
	arn := awstypes.KeyARN(rule.related(in), first.Account, first.ID)
	rec, ok := r.View.Key(rule.related(in), first.ID)
	if !ok {
		return Key{}, keyNotFound(arn)
	}
	return Key{Key: rec, ARN: arn}, nil
}

// resolveBlob finds the key that a ciphertext names.
func (r *Request) resolveBlob(key Key, blob []byte) (Key, error) {
	key.byBlob = true
	if key.BlobErr != nil {
		crypto.DummyDecrypt(nil, blob)
		return Key{}, &awstypes.Error{Code: awstypes.CodeInvalidCiphertext}
	}
	if rec, ok := r.View.Key(r.Region, key.Blob.KeyID); ok {
		key.Key, key.ARN = rec, awstypes.KeyARN(rec.Region, rec.Account, rec.ID)
	}
	return key, nil
}

// resolveID finds a key of the caller's account by its bare ID. If the call's ciphertext names the
// same ID, the key may belong to another account (AWS: Decrypt). If authorization then denies the
// call, the key is reported as not found.
func (r *Request) resolveID(key *Key, id string) error {
	key.byID = true
	rec, ok := r.View.Key(r.Region, id)
	if !ok || (rec.Account != r.Principal.Account && (key.BlobErr != nil || key.Blob.KeyID != id)) {
		return keyNotFound(awstypes.KeyARN(r.Region, r.Principal.Account, id))
	}
	key.Key, key.ARN = rec, awstypes.KeyARN(rec.Region, rec.Account, rec.ID)
	return nil
}

func (r *Request) resolveARN(key *Key, rule *keyRule, id string) error {
	arn, ok := awstypes.ParseARN(id)
	keyID, isKey := strings.CutPrefix(arn.Resource, "key/")
	isAlias := strings.HasPrefix(arn.Resource, awstypes.AliasPrefix)
	switch {
	case !ok || arn.Service != "kms" || !awstypes.ValidAccount(arn.Account) || !(isKey || isAlias):
		return &awstypes.Error{Code: awstypes.CodeInvalidArn, Message: "Invalid arn " + id}
	case arn.Region != r.Region || arn.Partition != awstypes.Partition:
		return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Invalid arn " + arn.Region}
	case isAlias && !rule.Aliases:
		return errAlias
	case isAlias:
		return r.resolveAlias(key, rule, arn.Account, arn.Resource)
	case !awstypes.ValidKeyID(strings.ToLower(keyID)):
		return invalidKeyID(keyID)
	}
	rec, ok := r.View.Key(r.Region, keyID)
	if ok && rec.Account == arn.Account {
		key.Key, key.ARN = rec, id
		return nil
	}
	if arn.Account == r.Principal.Account {
		return keyNotFound(id)
	}
	key.ARN = id
	return nil
}

func (r *Request) resolveAlias(key *Key, rule *keyRule, account, name string) error {
	key.Alias = name
	arn := awstypes.AliasARN(r.Region, account, name)
	if account != r.Principal.Account {
		key.aliasARN = arn
	}
	if alias, ok := r.View.Alias(account, r.Region, name); ok {
		rec, ok := r.View.Key(r.Region, alias.KeyID)
		if !ok {
			panic("kmsd: alias without a key")
		}
		key.Key, key.ARN = rec, awstypes.KeyARN(rec.Region, rec.Account, rec.ID)
		return nil
	}
	switch {
	case account != r.Principal.Account:
		key.ARN = arn
	case !r.planManagedKey(key, rule):
		return aliasNotFound(arn)
	}
	return nil
}

// ErrIncorrectKey is returned when the call's ciphertext was not encrypted under the key that the
// call names.
var ErrIncorrectKey = &awstypes.Error{Code: awstypes.CodeIncorrectKey,
	Message: "The key ID in the request does not identify a CMK that can perform this operation."}

// rsaSizes are the lengths of RSA ciphertexts, in bytes.
var rsaSizes = map[awstypes.KeySpec]int{awstypes.RSA2048: 256, awstypes.RSA3072: 384, awstypes.RSA4096: 512}

// mismatchesBlob reports whether the call's ciphertext names a different key than the call does. It
// is false if the call's key is an RSA key and the ciphertext has the length of that key's
// ciphertexts, whose random bytes could look like another key's header.
func (k *Key) mismatchesBlob(rule *keyRule) bool {
	if rule.blob == nil || k.byBlob || k.BlobErr != nil || k.Blob.KeyID == k.ID {
		return false
	}
	return k.Usage != awstypes.EncryptDecrypt || rsaSizes[k.Spec] != k.Blob.Size()
}

// errAlias is returned for an alias in an operation that accepts only keys. It must differ from the
// error for a missing key, or tools would conclude that the key was deleted.
var errAlias = &awstypes.Error{Code: awstypes.CodeInvalidArn, Message: "Key Aliases are not supported for this operation."}

func invalidKeyID(id string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Invalid keyId " + id}
}

func keyNotFound(arn string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Key '" + arn + "' does not exist"}
}

func aliasNotFound(arn string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "Alias " + arn + " is not found."}
}
