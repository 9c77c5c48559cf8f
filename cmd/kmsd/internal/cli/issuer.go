package cli

import (
	"encoding/pem"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// ReadIssuerCA returns only the certificates of --issuer-ca, because such a file may also hold a private key.
func ReadIssuerCA(path string) (certificates string, err error) {
	if path == "" {
		return "", nil
	}
	text, err := kmsclient.ReadCABundle(path)
	if err != nil {
		return "", fmt.Errorf("--issuer-ca: %w", err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates += string(pem.EncodeToMemory(block))
		}
	}
	return certificates, nil
}

// PinnedIssuerNotice says that --issuer-ca has pinned the server's own certificate.
func PinnedIssuerNotice(expiry time.Time) string {
	return "The provider sends no CA certificate, so the cluster trusts only its current certificate, which expires on " +
		expiry.Format(time.DateOnly) + ". Repeat this command when that is replaced, or make the provider send its chain."
}
