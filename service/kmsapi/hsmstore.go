package kmsapi

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"

	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// checkCluster returns the same error for another account's HSM as for an HSM that does not exist.
func (a *api) checkCluster(account, cluster string) error {
	if _, ok := a.hsm(account, cluster); !ok {
		return &awstypes.Error{Code: awstypes.CodeCloudHSMNotFound, Message: "AWS KMS cannot find the CloudHSM cluster " + cluster + "."}
	}
	return nil
}

// setUpHSMStore fills in and validates a new store of type AWS_CLOUDHSM. As in AWS, the password is
// not checked until the store is connected.
func (a *api) setUpHSMStore(ctx context.Context, r *service.Request, store *fsm.CustomKeyStore, in *wire.CreateCustomKeyStoreRequest) error {
	store.Cluster, store.Anchor = *in.CloudHsmClusterId, *in.TrustAnchorCertificate
	if err := a.checkCluster(store.Account, store.Cluster); err != nil {
		return err
	}
	if refusal := store.CheckConflicts(r.View.CustomKeyStores(store.Account, store.Region)); refusal != nil {
		return refusal
	}
	if _, err := a.callHSM(ctx, r, store, awstypes.CodeCloudHSMNotActive, pkcs11.Task{Op: pkcs11.Check}); err != nil {
		return err
	}
	return a.setSecret(store, *in.KeyStorePassword)
}

// updateHSMStore can change the name in any state, and the password while the store is
// disconnected. No two clusters are related in CloudHSM's sense: the operator moves keys by
// configuring another token for the same cluster ID.
func (a *api) updateHSMStore(store *fsm.CustomKeyStore, in *wire.UpdateCustomKeyStoreRequest) error {
	switch cluster := in.CloudHsmClusterId; {
	case updateSettings(in) != proxySettings{}:
		return errNotExternal
	case (cluster != nil || in.KeyStorePassword != nil) && store.State != awstypes.Disconnected:
		return store.WrongState()
	case cluster != nil && *cluster != store.Cluster:
		if err := a.checkCluster(store.Account, *cluster); err != nil {
			return err
		}
		return &awstypes.Error{
			Code: awstypes.CodeCloudHSMNotRelated, Message: "The CloudHSM cluster " + *cluster + " is not related to the cluster of the custom key store.",
		}
	}
	store.Name = cmp.Or(text(in.NewCustomKeyStoreName), store.Name)
	if in.KeyStorePassword == nil {
		return nil
	}
	return a.setSecret(store, *in.KeyStorePassword)
}

// connectHSM returns the ConnectionErrorCode, or "" if the store can be connected.
func (a *api) connectHSM(ctx context.Context, r *service.Request, store *fsm.CustomKeyStore) (failure string, err error) {
	m, ok := a.hsm(store.Account, store.Cluster)
	if !ok {
		return "CLUSTER_NOT_FOUND", nil
	}
	password, err := StoreSecret(a.Keyring, store)
	if err != nil {
		return "", err
	}
	if subtle.ConstantTimeCompare([]byte(password), []byte(m.Password)) != 1 {
		return "INVALID_CREDENTIALS", nil
	}
	err = r.Outside(ctx, func() error {
		switch _, err := m.Token.Do(ctx, pkcs11.Task{Op: pkcs11.Check}); {
		case errors.Is(err, pkcs11.ErrOverloaded):
			return errHSMOverloaded
		case errors.Is(err, pkcs11.ErrLate):
			failure = "NETWORK_ERRORS"
		case errors.Is(err, pkcs11.WrongPIN), errors.Is(err, pkcs11.Locked):
			failure = "USER_LOCKED_OUT"
		case err != nil:
			failure = "INSUFFICIENT_CLOUDHSM_HSMS"
		}
		return nil
	})
	return failure, err
}
