package valuerestore

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/kmipapi"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/secretsapi"
	"github.com/kmsd/kmsd/service/ssmapi"
)

var errExternal = errors.New("the key is in a custom key store")

// checkReadable refuses a value that the live key material does not decrypt, whatever the key's state.
// A key in a custom key store only has to exist.
func (a api) checkReadable(view *fsm.View, kept *fsm.KeptValue) error {
	var needed string
	err := decryptValue(kept, func(keyARN string, context map[string]string, blob []byte) ([]byte, error) {
		needed = keyARN
		arn, _ := kms.ParseARN(keyARN)
		if key, ok := view.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/")); ok && key.External != nil {
			return nil, errExternal
		}
		return kmsapi.DecryptOffline(a.keyring, view, keyARN, context, blob)
	})
	switch {
	case err == nil || errors.Is(err, errExternal):
		return nil
	case errors.Is(err, kmsapi.ErrNoMaterial):
		return &kms.Error{Code: kms.CodeInvalidState, Message: "The value needs key material of " + needed +
			" that the cluster lacks. Restore it first with kmsd restore --key, or import it again."}
	}
	return errNotOfBackup
}

func decryptValue(kept *fsm.KeptValue, decrypt func(string, map[string]string, []byte) ([]byte, error)) (err error) {
	switch {
	case kept.KMIPObject != nil:
		return kmipapi.CheckObject(kept.KMIPObject, decrypt)
	case kept.ParameterVersion != nil:
		return ssmapi.CheckVersion(kept.ParameterVersion, decrypt)
	case kept.SecretVersion != nil:
		for _, key := range kept.SecretVersion.Keys {
			if err = secretsapi.CheckVersion(kept.Secret, kept.SecretVersion, key, decrypt); !errors.Is(err, kmsapi.ErrNoMaterial) {
				break
			}
		}
	}
	return err
}
