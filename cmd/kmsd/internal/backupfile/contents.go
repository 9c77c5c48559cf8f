package backupfile

import (
	"encoding/hex"
	"fmt"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/service/kmsapi"
)

// Contents summarizes a backup.
type Contents struct {
	backup.Header
	// StateDigest is the digest that status shows for nodes at the header's index.
	StateDigest string                    `json:"stateDigest"`
	KeysByState map[awstypes.KeyState]int `json:"keysByState"`
	Materials   int                       `json:"materials"`
	AccessKeys  int                       `json:"accessKeys"`
	// Values and Shares are set only by kmsd backup verify. Shares omits those that do not open this backup.
	Shares []string `json:"sharesChecked,omitempty"`
	Values *Values  `json:"values,omitempty"`
	List   *Listing `json:"list,omitempty"`
}

// Check decrypts the backup's key materials and credentials to verify it, and returns a summary.
func (b *Backup) Check() (*Contents, error) {
	digest := b.Machine.Digest()
	found := &Contents{Header: b.Header, StateDigest: hex.EncodeToString(digest[:]), KeysByState: map[awstypes.KeyState]int{}}
	state := b.Machine.Snapshot()
	for k := range state.EachKey() {
		found.KeysByState[k.State]++
	}
	for m := range state.EachMaterial() {
		if err := kmsapi.CheckMaterial(b.Keyring, m); err != nil {
			return nil, err
		}
		found.Materials++
	}
	for k := range state.EachAccessKey() {
		secret, err := b.Keyring.Open(service.SecretPurpose, k.ID, k.Secret)
		if err != nil {
			return nil, fmt.Errorf("the access key %s: %w", k.ID, err)
		}
		kmscrypto.Wipe(secret)
		found.AccessKeys++
	}
	for s := range state.EachCustomKeyStore() {
		if _, err := kmsapi.StoreSecret(b.Keyring, s); err != nil {
			return nil, err
		}
	}
	for _, f := range state.View().Config().RotationFunctions.All() {
		key, err := b.Keyring.Open(fsm.RotationKeyPurpose, f.ARN, f.Key)
		if err != nil {
			return nil, fmt.Errorf("the signing key of %s: %w", f.ARN, err)
		}
		kmscrypto.Wipe(key)
	}
	if ca := state.View().KMIPAuthority(); ca != nil {
		if _, err := kmipcert.Open(b.Keyring, &ca.Current); err != nil {
			return nil, err
		}
	}
	return found, nil
}
