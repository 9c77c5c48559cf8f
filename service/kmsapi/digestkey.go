package kmsapi

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// RSAKey looks up an RSA signing key by its key ARN or alias ARN. It returns the key and the record
// of its current material, which can be passed to OpenRSAKey.
func RSAKey(v *fsm.View, name string) (*fsm.Key, *fsm.Material, error) {
	arn, _ := awstypes.ParseARN(name)
	id, isKey := strings.CutPrefix(arn.Resource, "key/")
	if alias, ok := v.Alias(arn.Account, arn.Region, arn.Resource); ok && !isKey {
		id = alias.KeyID
	}
	key, ok := v.Key(arn.Region, id)
	if !ok || key.Account != arn.Account {
		return nil, nil, fmt.Errorf("there is no key %s", name)
	}
	if !slices.Contains([]awstypes.KeySpec{awstypes.RSA2048, awstypes.RSA3072, awstypes.RSA4096}, key.Spec) || key.Usage != awstypes.SignVerify {
		return nil, nil, fmt.Errorf("the key %s is not an RSA signing key", name)
	}
	rec, ok := v.Material(key.MaterialOwner(), key.CurrentMaterial)
	if !ok {
		return nil, nil, fmt.Errorf("the key %s has no material", name)
	}
	return key, rec, nil
}

// OpenRSAKey unseals the private key of a key that RSAKey returned, provided that the key is
// enabled. The caller must wipe the result.
func OpenRSAKey(keyring *crypto.Keyring, key *fsm.Key, rec *fsm.Material) (*crypto.PrivateKey, error) {
	if key.State != awstypes.Enabled || !rec.Present() {
		return nil, fmt.Errorf("the key %s is not enabled", key.ARN())
	}
	secret, err := keyring.Open(MaterialPurpose, materialName(rec.KeyID, rec.ID), rec.Sealed)
	if err != nil {
		return nil, fmt.Errorf("opening the key %s: %w", key.ARN(), err)
	}
	return crypto.OpenPrivateKey(key.Spec, secret, rec.Public)
}
