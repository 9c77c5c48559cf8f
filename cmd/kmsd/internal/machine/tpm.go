package machine

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
)

// constantPCR stands in for an empty list of PCRs with systemd 252, which encrypts such a credential but
// cannot decrypt it. Firmware and boot loaders measure nothing into PCR 22. Only a dynamic launch, such as
// Intel TXT, changes it.
const constantPCR = "22"

// HasTPM reports whether systemd can use a TPM 2.0. The firmware's support, which systemd-creds also
// reports, matters only for keys that are bound to measurements.
func (h Host) HasTPM(ctx context.Context) bool {
	out, _ := h.run(ctx, nil, "systemd-creds", "has-tpm2") // the exit code includes the firmware
	words := strings.Fields(string(out))
	return slices.Contains(words, "+driver") && slices.Contains(words, "+system")
}

// Encrypt returns a credential that only this installation can decrypt, with this TPM, whatever firmware
// and kernel it boots. By default, systemd would bind it to PCR 7, which changes with the Secure Boot databases.
func (h Host) Encrypt(ctx context.Context, name string, secret []byte) ([]byte, error) {
	if credential, err := h.encryptTo(ctx, "", name, secret); err == nil {
		return credential, nil
	}
	return h.encryptTo(ctx, constantPCR, name, secret)
}

// encryptTo returns a credential that it has decrypted again. It names the keys, because systemd-creds would
// otherwise do without a TPM that it cannot use, and would add a signed PCR policy if it finds one.
func (h Host) encryptTo(ctx context.Context, pcrs, name string, secret []byte) ([]byte, error) {
	credential, err := h.run(ctx, secret, "systemd-creds", "encrypt", "--name="+name, "--with-key=host+tpm2", "--tpm2-pcrs="+pcrs, "-", "-")
	if err != nil {
		return nil, err
	}
	again, err := h.Decrypt(ctx, name, credential)
	defer clear(again)
	if err == nil && !bytes.Equal(again, secret) {
		err = errors.New("systemd-creds decrypted something else than it encrypted")
	}
	return credential, err
}

// Decrypt returns the secret in a credential.
func (h Host) Decrypt(ctx context.Context, name string, credential []byte) ([]byte, error) {
	return h.run(ctx, credential, "systemd-creds", "decrypt", "--name="+name, "-", "-")
}
