package server

import (
	"crypto/fips140"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// CheckFIPSMode fails under GODEBUG=fips140=only. No node may be created then, but an existing one
// only warns.
func CheckFIPSMode() error {
	if !fips140.Enforced() {
		return nil
	}
	return errors.New("GODEBUG=fips140=only is not supported: backups, advanced SecureString parameters, OAEP with SHA-1, SAML, " +
		"OIDC thumbprints, responses for enclaves and some KMIP ciphers fail. Use fips140=on")
}

func addFIPSStatus(out *admin.GetStatusResponse) {
	v := version.Current()
	out.FIPSMode, out.FIPSModule = v.FIPSMode, v.FIPSModule
	if err := CheckFIPSMode(); err != nil {
		warn(out, doctor.WarnFIPSOnly.New(err.Error()))
	}
}

// emptyRecipient encodes a key of no bytes. Stored data that was created under GODEBUG=fips140=only may have it.
const emptyRecipient = "age19l388n"

func recipientWarnings(recipients []string) []warning {
	if !slices.Contains(recipients, emptyRecipient) {
		return nil
	}
	invalid := doctor.WarnRecipients.New("no backup can be made, because the recovery recipient is invalid: run kmsd rotate-recovery --keep-root")
	return []warning{withFix(invalid, doctor.FixRecovery+" --keep-root")}
}
