package kmsapi

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// ErrNoMaterial is returned by DecryptOffline if the state lacks the key material, because it was
// deleted or is in a custom key store.
var ErrNoMaterial = errors.New("the key material is not in the state")

// DecryptOffline decrypts a blob with the material in a backup, whatever the key's policy and state.
func DecryptOffline(keyring *crypto.Keyring, v *fsm.View, keyARN string, context map[string]string, ciphertext []byte) ([]byte, error) {
	arn, _ := awstypes.ParseARN(keyARN)
	key, ok := v.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/"))
	if !ok || key.External != nil {
		return nil, ErrNoMaterial
	}
	blob, err := crypto.ParseBlob(ciphertext)
	if err != nil {
		return nil, err
	}
	m, ok := v.Material(key.MaterialOwner(), blob.MaterialID)
	if !ok || !m.Present() {
		return nil, ErrNoMaterial
	}
	canonical, err := crypto.CanonicalContext(context)
	if err != nil {
		return nil, err
	}
	secret, err := keyring.Open(MaterialPurpose, materialName(m.KeyID, m.ID), m.Sealed)
	if err != nil {
		return nil, err
	}
	material, err := crypto.OpenMaterial(m.KeyID, secret)
	if err != nil {
		return nil, err
	}
	defer material.Wipe()
	return material.Decrypt(nil, canonical, blob)
}
