package kmsapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
)

// A Module is an HSM that the operator has configured, which takes the role of a CloudHSM cluster.
type Module struct {
	// Account is the only account that can see and use the HSM.
	Account string
	// Password is the KeyStorePassword that connects a store. The token never sees it.
	Password wire.SensitiveString
	Token    Token
}

// Token is the subset of pkcs11.Token that the handlers use.
type Token interface {
	Do(context.Context, pkcs11.Task) ([]byte, error)
	Discard(label string)
}

// hsm looks up an account's HSM. Every use repeats the lookup, because each node has its own
// configuration.
func (a *api) hsm(account, cluster string) (Module, bool) {
	m, ok := a.Modules[cluster]
	return m, ok && m.Account == account
}

// noContact is AWS's text ("Troubleshooting a custom key store").
const noContact = "KMS cannot communicate with your CloudHSM cluster"

var errHSMOverloaded = &awstypes.Error{Code: awstypes.CodeThrottling,
	Message: "Too many requests are waiting for the CloudHSM cluster. Reduce the frequency of your calls using this custom key store."}

// errHSMDevice is a server error, which SDKs retry.
var errHSMDevice = &awstypes.Error{Code: awstypes.CodeKeyUnavailable,
	Message: "The CloudHSM cluster reported a device error. You can retry the request."}

// callHSM runs a task on a store's HSM. If the HSM fails, the error has the given code.
func (a *api) callHSM(ctx context.Context, r *service.Request, s *fsm.CustomKeyStore, code string, task pkcs11.Task) (result []byte, err error) {
	m, ok := a.hsm(s.Account, s.Cluster)
	if !ok {
		return nil, &awstypes.Error{Code: code, Message: noContact}
	}
	err = r.Outside(ctx, func() (err error) {
		result, err = m.Token.Do(ctx, task)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, pkcs11.ErrOverloaded):
			return errHSMOverloaded
		case errors.Is(err, pkcs11.WrongKey):
			return invalidCiphertext(nil)
		case errors.Is(err, pkcs11.DeviceError) && (task.Op == pkcs11.Encrypt || task.Op == pkcs11.Decrypt):
			return errHSMDevice
		case errors.Is(err, pkcs11.NoKey):
			return &awstypes.Error{Code: code, Message: "KMS cannot find the key material in your CloudHSM cluster"}
		}
		return &awstypes.Error{Code: code, Message: noContact}
	})
	return result, err
}

// createHSMKey has the HSM generate the second key of a new KMS key. The HSM key is orphaned if the
// command is not applied, so the quota is checked first.
func (a *api) createHSMKey(ctx context.Context, r *service.Request, store *fsm.CustomKeyStore, key *fsm.Key) (*fsm.ExternalKey, error) {
	switch {
	case key.Origin != awstypes.OriginCloudHSM:
		return nil, invalid("The Origin of a KMS key in a CloudHSM key store must be AWS_CLOUDHSM.")
	case store.State != awstypes.Connected:
		return nil, store.WrongState()
	case r.View.Rehearsal():
		return nil, unsupported("This cluster is a rehearsal, which creates no keys in an HSM.")
	}
	if refusal := r.View.CheckKeyQuota(key.Account, key.Region); refusal != nil {
		return nil, refusal
	}
	_, err := a.callHSM(ctx, r, store, awstypes.CodeCloudHSMInvalid, pkcs11.Task{Op: pkcs11.Make, Label: key.ID})
	return &fsm.ExternalKey{Store: store.ID, ID: key.ID, Epoch: r.View.Meta().Epoch()}, err
}

// useHSM is callHSM for a cryptographic operation with a usable key.
func (a *api) useHSM(ctx context.Context, r *service.Request, key *service.Key, task pkcs11.Task) ([]byte, error) {
	store, err := countUse(r, key)
	if err != nil {
		return nil, err
	}
	task.Label = key.External.ID
	return a.callHSM(ctx, r, store, awstypes.CodeInvalidState, task)
}

// sealInHSM is sealDouble for a key in an HSM.
func (a *api) sealInHSM(ctx context.Context, r *service.Request, key *service.Key, canonical, blob []byte) ([]byte, error) {
	body, data := crypto.SplitBlob(blob, canonical)
	out, err := a.useHSM(ctx, r, key, pkcs11.Task{Op: pkcs11.Encrypt, Text: body, Data: data})
	if err != nil {
		return nil, err
	}
	tagAt := len(out) - pkcs11.TagSize
	if ivSize := tagAt - len(body); ivSize > 0 { // DoubleBlob accepts IVSize and LongIVSize
		if double, ok := crypto.DoubleBlob(blob, &crypto.External{IV: out[:ivSize], Ciphertext: out[ivSize:tagAt], Tag: out[tagAt:]}); ok {
			return double, nil
		}
	}
	return nil, fmt.Errorf("an HSM encrypted %d bytes to %d", len(body), len(out))
}

// openInHSM is openDouble for a key in an HSM.
func (a *api) openInHSM(ctx context.Context, r *service.Request, key *service.Key, m *crypto.Material, canonical []byte) ([]byte, error) {
	x, data, ok := key.Blob.Outer(canonical)
	if !ok || len(x.Metadata) != 0 {
		return nil, invalidCiphertext(nil)
	}
	body, err := a.useHSM(ctx, r, key, pkcs11.Task{
		Op: pkcs11.Decrypt, Text: slices.Concat(x.IV, x.Ciphertext, x.Tag), Data: data, LongIV: len(x.IV) == pkcs11.LongIVSize,
	})
	if err != nil {
		return nil, err
	}
	plaintext, err := m.Decrypt(nil, canonical, key.Blob.Inner(body))
	if errors.Is(err, crypto.ErrDamaged) {
		return nil, err
	}
	if err != nil {
		return nil, invalidCiphertext(err)
	}
	return plaintext, nil
}

// random generates random bytes, in the store's HSM if a store is given.
func (a *api) random(ctx context.Context, r *service.Request, storeID *string, size int) ([]byte, error) {
	if storeID == nil {
		return crypto.Random(size), nil
	}
	store, ok := r.View.CustomKeyStore(r.Principal.Account, r.Region, *storeID)
	switch {
	case !ok:
		return nil, fsm.ErrNoCustomStore
	case !store.InModule():
		return nil, unsupported("GenerateRandom is not supported for external key stores.")
	case store.State != awstypes.Connected:
		return nil, store.WrongState()
	}
	if err := r.CountStore(store); err != nil {
		return nil, err
	}
	return a.callHSM(ctx, r, store, awstypes.CodeCustomKeyStoreInvalidState, pkcs11.Task{Op: pkcs11.Random, Size: size})
}

// discardHSMKey destroys the HSM key of a deleted KMS key. As in AWS, it makes one attempt, and
// only while the store is connected. It keeps the HSM key of a key that was restored from a backup:
// this cluster may be a test copy, and the original may still use that key.
func (a *api) discardHSMKey(v *fsm.View, k *fsm.Key) error {
	if _, exists := v.Key(k.Region, k.ID); exists || k.Origin != awstypes.OriginCloudHSM {
		return nil
	}
	if v.Rehearsal() {
		return errors.New("the key is left in its HSM: this cluster is a rehearsal")
	}
	if k.External.Epoch != v.Meta().Epoch() {
		return errors.New("the key is left in its HSM: it is older than the last restore, and another cluster may use it")
	}
	if a.MayBeTakenOver != nil && a.MayBeTakenOver() {
		return errors.New("the key is left in its HSM: a member in another site is unreachable, and may have taken over")
	}
	if store, ok := v.CustomKeyStore(k.Account, k.Region, k.External.Store); ok && store.State == awstypes.Connected {
		if m, ok := a.hsm(store.Account, store.Cluster); ok {
			m.Token.Discard(k.External.ID)
			return nil
		}
	}
	return errors.New("the key is left in its HSM: its store is not connected, or the HSM is not configured on this node")
}
