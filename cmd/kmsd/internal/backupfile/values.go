package backupfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/secretsapi"
	"github.com/kmsd/kmsd/service/ssmapi"
)

// Values summarizes the versions of the secrets and parameters in a backup, and its KMIP objects.
type Values struct {
	// Readable counts the values that were decrypted or need no key.
	Readable int `json:"readable"`
	// Unchecked counts the values whose key material is not in the backup, because it was deleted or is
	// in a custom key store. UncheckedARNs are their secrets and parameters, sorted.
	Unchecked     int      `json:"unchecked"`
	UncheckedARNs []string `json:"uncheckedArns,omitempty"`
}

// CheckValues decrypts every version of the backup's secrets and parameters, and every KMIP object.
func (b *Backup) CheckValues() (*Values, error) {
	found, state := new(Values), b.Machine.Snapshot()
	for s := range state.EachSecret() {
		for _, v := range state.View().SecretVersions(s) {
			if err := found.count(s.ARN(), b.checkSecret(s, v)); err != nil {
				return nil, fmt.Errorf("the version %q of %s: %w", v.ID, s.ARN(), err)
			}
		}
	}
	for v := range state.EachParameterVersion() {
		if err := found.count(v.ARN(), ssmapi.CheckVersion(v, b.decrypt)); err != nil {
			return nil, fmt.Errorf("the version %d of %s: %w", v.Number, v.ARN(), err)
		}
	}
	for o := range state.EachKMIPObject() {
		if err := found.count(o.ARN(), kmipapi.CheckObject(o, b.decrypt)); err != nil {
			return nil, fmt.Errorf("%s: %w", o.ARN(), err)
		}
	}
	slices.Sort(found.UncheckedARNs)
	found.UncheckedARNs = slices.Compact(found.UncheckedARNs)
	return found, nil
}

// count records the result of a check, and returns it if it is a failure.
func (v *Values) count(arn string, err error) error {
	switch {
	case err == nil:
		v.Readable++
	case errors.Is(err, kmsapi.ErrNoMaterial):
		v.Unchecked++
		v.UncheckedARNs = append(v.UncheckedARNs, arn)
	default:
		return err
	}
	return nil
}

// checkSecret uses the first of a version's keys whose material is in the backup.
func (b *Backup) checkSecret(s *fsm.Secret, v *fsm.SecretVersion) error {
	for _, key := range v.Keys {
		if err := secretsapi.CheckVersion(s, v, key, b.decrypt); !errors.Is(err, kmsapi.ErrNoMaterial) {
			return err
		}
	}
	return kmsapi.ErrNoMaterial
}

func (b *Backup) decrypt(keyARN string, context map[string]string, blob []byte) ([]byte, error) {
	return kmsapi.DecryptOffline(b.Keyring, b.Machine.View(), keyARN, context, blob)
}
