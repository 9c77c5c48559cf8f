package pod

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/server"
)

// CredentialFormat is the AWS credentials file of a root user, with the account, the access key ID and the secret.
const CredentialFormat = "# The root user of the operator account %12s.\n[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n"

// maxCredential limits the encrypted credential, in bytes.
const maxCredential = 64 << 10

// encryptCredential returns an armored age file that holds the root credential as a profile of the
// AWS credentials file.
func encryptCredential(recipient, account string, root server.Credential) (string, error) {
	//lint:ignore SA1019 The recipient may be an X25519 key.
	recipients, err := age.ParseRecipients(strings.NewReader(recipient))
	if err != nil { // its text may quote an identity that was given by mistake
		return "", errors.New("--recipient is not an age public key")
	}
	var out strings.Builder
	armored := armor.NewWriter(&out)
	w, err := age.Encrypt(armored, recipients...)
	if err != nil {
		return "", err
	}
	_, err = fmt.Fprintf(w, CredentialFormat, account, root.ID, root.Secret)
	err = errors.Join(err, w.Close(), armored.Close())
	return out.String(), err
}

// DecryptCredential returns the text of the root credential that the first pod has left in the
// marker.
func DecryptCredential(encrypted io.Reader, identities []age.Identity) ([]byte, error) {
	text, err := bounded.ReadAll(encrypted, maxCredential)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(armor.NewReader(bytes.NewReader(text)), identities...)
	if err != nil {
		return nil, err
	}
	return bounded.ReadAll(r, maxCredential)
}
