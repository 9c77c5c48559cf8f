package kmsapi

import (
	"encoding/asn1"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// importTokenPurpose is the keyring purpose under which import tokens are sealed. The key's ARN is
// the name that the seal is bound to.
const importTokenPurpose = "kmsd/import-token/v1"

// maxImportToken bounds an import token, in bytes (AWS: ImportKeyMaterial, ImportToken).
const maxImportToken = 6144

// importToken is the content of an import token, which is stored nowhere else. It is sealed with
// the keyring, so only the cluster's nodes can open it.
type importToken struct {
	Spec      string `asn1:"utf8"` // of the wrapping key
	Algorithm string `asn1:"utf8"`
	Expires   int64  // milliseconds since 1970
	Private   []byte // the wrapping key, as crypto.GenerateKey returned it
}

// seal returns the token in the form that the client receives.
func (t *importToken) seal(keyring *crypto.Keyring, arn string) ([]byte, error) {
	plain, err := asn1.Marshal(*t)
	if err != nil {
		return nil, err
	}
	defer crypto.Wipe(plain)
	return keyring.Seal(importTokenPurpose, arn, plain)
}

// openImportToken opens a key's token. The caller must wipe Private. Errors:
// InvalidImportTokenException.
func openImportToken(keyring *crypto.Keyring, arn string, sealed []byte) (*importToken, error) {
	invalid := &awstypes.Error{Code: awstypes.CodeInvalidImportToken}
	if len(sealed) > maxImportToken {
		return nil, invalid
	}
	plain, err := keyring.Open(importTokenPurpose, arn, sealed)
	if err != nil {
		return nil, invalid
	}
	defer crypto.Wipe(plain)
	t := new(importToken)
	if rest, err := asn1.Unmarshal(plain, t); err != nil || len(rest) != 0 {
		return nil, invalid
	}
	return t, nil
}
