package cli

import (
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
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

// ReplacesThumbprints reports whether the thumbprints that --issuer-ca has found must replace a provider's stored ones.
// A provider's only thumbprint may go, as after a renewal. It refuses to remove one of several, which may belong to a
// server that the cluster did not reach this time.
func ReplacesThumbprints(providerARN string, stored, found []string) (bool, error) {
	added, lost := thumbprintsNotIn(stored, found), thumbprintsNotIn(found, stored)
	if len(added) == 0 {
		return false, nil
	}
	if len(stored) == 1 || len(lost) == 0 {
		return true, nil
	}
	update := safetext.NewCommand("aws iam update-open-id-connect-provider-thumbprint").
		Flag("--open-id-connect-provider-arn", providerARN).Trusted("--thumbprint-list")
	return false, fmt.Errorf("the OIDC provider has several thumbprints, and --issuer-ca would remove %s\n"+
		"Set them yourself, leaving out those that no server needs any more, and then repeat the command:\n  %s %s",
		strings.Join(lost, ", "), update, strings.Join(slices.Concat(found, lost), " "))
}

func thumbprintsNotIn(list, thumbprints []string) []string {
	return slices.DeleteFunc(slices.Clone(thumbprints), func(thumbprint string) bool {
		return slices.ContainsFunc(list, func(other string) bool { return strings.EqualFold(other, thumbprint) })
	})
}

// PinnedIssuerNotice says that --issuer-ca has pinned the server's own certificate.
func PinnedIssuerNotice(expiry time.Time) string {
	return "The provider sends no CA certificate, so the cluster trusts only its current certificate, which expires on " +
		expiry.Format(time.DateOnly) + ". Repeat this command when that is replaced, or make the provider send its chain."
}
