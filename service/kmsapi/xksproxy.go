package kmsapi

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/xks"
)

// proxyPurpose is the purpose under which the secrets of custom key stores are sealed.
const proxyPurpose = "kmsd/xks-proxy/v1"

func proxySecretName(s *fsm.CustomKeyStore) string {
	return s.Account + "/" + s.ID + "/" + s.AccessKeyID
}

// StoreSecret unseals the secret of a custom key store: the XKS proxy's secret access key, or the
// KeyStorePassword. The error names the store.
func StoreSecret(keyring *crypto.Keyring, s *fsm.CustomKeyStore) (wire.SensitiveString, error) {
	secret, err := keyring.Open(proxyPurpose, proxySecretName(s), s.Secret)
	if err != nil {
		return "", fmt.Errorf("the secret of the custom key store %s: %w", s.ID, err)
	}
	defer crypto.Wipe(secret)
	return wire.SensitiveString(secret), nil
}

// routeOf returns the operator's route to a store's proxy. Only a public endpoint may have none.
func routeOf(v *fsm.View, s *fsm.CustomKeyStore) (fsm.Route, error) {
	host := s.Host()
	for _, route := range v.Config().Routes.All() {
		switch {
		case route.Name == host && (s.Service == "" || s.Service == route.Service):
			return route, nil
		case s.Service != "" && s.Service == route.Service:
			return fsm.Route{}, otherService
		}
	}
	if s.Service != "" {
		return fsm.Route{}, noService
	}
	return fsm.Route{}, nil
}

// proxyOf returns the proxy of a store. If it also returns an error, the proxy is good only for
// identifying the store.
func proxyOf(keyring *crypto.Keyring, v *fsm.View, s *fsm.CustomKeyStore) (*xksclient.Proxy, error) {
	route, err := routeOf(v, s)
	p := &xksclient.Proxy{
		Store: s.ID, Account: s.Account, Region: s.Region, Host: s.Host(), Path: s.Path,
		Addresses: route.Addresses, Roots: route.Roots, AccessKeyID: s.AccessKeyID,
	}
	if err == nil {
		p.Secret, err = StoreSecret(keyring, s)
	}
	return p, err
}

// ConnectedProxies yields the XKS proxies of the connected stores of all active accounts, for
// xksclient.Client.Watch. Each iteration over the sequence reads the current state.
func ConnectedProxies(keyring *crypto.Keyring, current func() *fsm.Snapshot) iter.Seq2[*xksclient.Proxy, error] {
	return func(yield func(*xksclient.Proxy, error) bool) {
		state := current()
		for s := range state.EachCustomKeyStore() {
			v := state.View()
			account, ok := v.Account(s.Account)
			if s.State == awstypes.Connected && !s.InModule() && ok && account.Status == fsm.StatusActive && !yield(proxyOf(keyring, v, s)) {
				return
			}
		}
	}
}

// callProxy runs ask with a store's proxy. Handles to key material must be acquired first, because
// the material may be destroyed during the call.
func (a *api) callProxy(ctx context.Context, r *service.Request, s *fsm.CustomKeyStore, ask func(*xksclient.Proxy) error) error {
	p, err := proxyOf(a.Keyring, r.View, s)
	if err != nil {
		return err
	}
	return r.Outside(ctx, func() error { return ask(p) })
}

// checkProxy tests a store's settings with a health check. Network details that the caller must not
// learn are logged for the operator.
func (a *api) checkProxy(ctx context.Context, r *service.Request, s *fsm.CustomKeyStore) error {
	return a.callProxy(ctx, r, s, func(p *xksclient.Proxy) error {
		p.Store = "" // marks the call as a trial
		err := a.Proxies.Health(ctx, p, r.Operation, r.RequestID)
		if err != nil && !errors.Is(err, xksclient.Overloaded) {
			r.Warn("the proxy of a custom key store fails its health check", "proxy", p.Host, "error", err)
		}
		return err
	})
}

// causeOf returns the request metadata that is sent to a proxy.
func causeOf(r *service.Request, keyARN string) xksclient.Cause {
	cause := xksclient.Cause{Principal: r.Principal.PolicyARN(), KeyARN: keyARN, Operation: r.Operation, RequestID: r.RequestID}
	cause.ViaService = r.ViaService()
	if r.Principal.IsService() {
		cause.Principal, cause.ViaService = r.Principal.Service.Principal(), r.Principal.Service.Via()
	}
	return cause
}

// externalKey validates the store and the external key for a new KMS key.
func (a *api) externalKey(ctx context.Context, r *service.Request, key *fsm.Key, storeID, id string) (*fsm.ExternalKey, error) {
	store, ok := r.View.CustomKeyStore(r.Principal.Account, r.Region, storeID)
	switch {
	case !ok:
		return nil, fsm.ErrNoCustomStore
	case store.InModule():
		return a.createHSMKey(ctx, r, store, key)
	case key.Origin != awstypes.OriginKeyStore:
		return nil, invalid("The Origin of a KMS key in an external key store must be EXTERNAL_KEY_STORE.")
	case store.State != awstypes.Connected:
		return nil, &awstypes.Error{Code: awstypes.CodeCustomKeyStoreInvalidState,
			Message: "This KMS key is in a custom key store that is not connected to its external key store proxy. Connect the external key store and try the request again."}
	}
	err := a.callProxy(ctx, r, store, func(p *xksclient.Proxy) error {
		p.Store = "" // marks the call as a trial
		found, err := a.Proxies.Key(ctx, p, causeOf(r, ""), id)
		if err != nil {
			return err
		}
		return checkExternalKey(&found)
	})
	return &fsm.ExternalKey{Store: storeID, ID: id}, newKeyFailure(err)
}

func checkExternalKey(k *xks.GetKeyMetadataResponse) error {
	unfit := func(message string) error {
		return &awstypes.Error{Code: awstypes.CodeXksKeyInvalid, Message: message + "."}
	}
	switch {
	case k.Spec != xks.SpecAES256:
		return unfit("The key spec of the external key must be AES_256. The key spec of specified external key is " + k.Spec)
	case k.Status != xks.StatusEnabled:
		return unfit("The status of the external key must be ENABLED. The status of specified external key is " + k.Status)
	case !slices.Contains(k.Usage, xks.UsageEncrypt) || !slices.Contains(k.Usage, xks.UsageDecrypt):
		return unfit("The key usage of the external key must include ENCRYPT and DECRYPT. The key use of specified external key is " +
			strings.Join(k.Usage, ", "))
	}
	return nil
}

// countUse returns the store of a usable key, and counts the call toward the store's request quota.
func countUse(r *service.Request, key *service.Key) (*fsm.CustomKeyStore, error) {
	store, ok := r.View.CustomKeyStore(key.Account, key.Region, key.External.Store)
	if !ok {
		panic("kmsd: usable key without its custom key store")
	}
	return store, r.CountStore(store)
}

// useExternal is callProxy for a cryptographic operation with a usable key.
func (a *api) useExternal(ctx context.Context, r *service.Request, key *service.Key, ask func(*xksclient.Proxy) error) error {
	store, err := countUse(r, key)
	if err != nil {
		return err
	}
	return useFailure(a.callProxy(ctx, r, store, ask))
}

// sealDouble encrypts a blob again with the key's external key (AWS: "Double encryption").
func (a *api) sealDouble(ctx context.Context, r *service.Request, key *service.Key, canonical, blob []byte) (double []byte, err error) {
	if key.Origin == awstypes.OriginCloudHSM {
		return a.sealInHSM(ctx, r, key, canonical, blob)
	}
	err = a.useExternal(ctx, r, key, func(p *xksclient.Proxy) (err error) {
		double, err = a.Proxies.Encrypt(ctx, p, causeOf(r, key.ARN), key.External.ID, blob, canonical)
		return err
	})
	return double, err
}

// openDouble decrypts the request's blob, first with the external key. It rejects a singly
// encrypted blob, which would bypass the external key.
func (a *api) openDouble(ctx context.Context, r *service.Request, key *service.Key, m *crypto.Material, canonical []byte) ([]byte, error) {
	if key.Origin == awstypes.OriginCloudHSM {
		return a.openInHSM(ctx, r, key, m, canonical)
	}
	outer, data, ok := key.Blob.Outer(canonical)
	if !ok {
		return nil, invalidCiphertext(nil)
	}
	var body []byte
	err := a.useExternal(ctx, r, key, func(p *xksclient.Proxy) (err error) {
		body, err = a.Proxies.Decrypt(ctx, p, causeOf(r, key.ARN), key.External.ID, outer, data)
		return err
	})
	if err != nil {
		return nil, err
	}
	plaintext, err := m.Decrypt(nil, canonical, key.Blob.Inner(body))
	if errors.Is(err, crypto.ErrDamaged) {
		return nil, err
	}
	if err != nil {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidState,
			Message: "The ciphertext that the external key store proxy submitted for decryption, or the encryption context, is corrupted, missing, or otherwise invalid."}
	}
	return plaintext, nil
}
