package valuerestore

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/secretsapi"
	"github.com/kmsd/kmsd/service/ssmapi"
)

var (
	errExternal        = errors.New("the key is in a custom key store")
	errPendingDeletion = errors.New("the key is pending deletion")
)

// checkReadable refuses a value that the live key material does not decrypt, or that the deletion of its
// key would destroy again. The key may be disabled, and one in a custom key store is not tried.
func (a api) checkReadable(view *fsm.View, kept *fsm.KeptValue) error {
	var needed string
	err := decryptValue(kept, func(keyARN string, context map[string]string, blob []byte) ([]byte, error) {
		needed = keyARN
		arn, _ := awstypes.ParseARN(keyARN)
		switch key, ok := view.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/")); {
		case !ok:
		case key.State == awstypes.PendingDeletion || key.State == awstypes.PendingReplicaDeletion:
			return nil, errPendingDeletion
		case key.External != nil:
			return nil, errExternal
		}
		return kmsapi.DecryptOffline(a.keyring, view, keyARN, context, blob)
	})
	switch {
	case err == nil || errors.Is(err, errExternal):
		return nil
	case errors.Is(err, errPendingDeletion):
		return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: "The value needs " + needed +
			", which is pending deletion. Its owner must run kmsd key undelete first."}
	case errors.Is(err, kmsapi.ErrNoMaterial):
		return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: "The value needs key material of " + needed +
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
			err = secretsapi.CheckVersion(kept.Secret, kept.SecretVersion, key, decrypt)
			if !errors.Is(err, kmsapi.ErrNoMaterial) && !errors.Is(err, errPendingDeletion) {
				break
			}
		}
	}
	return err
}
