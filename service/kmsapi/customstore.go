package kmsapi

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmsapi/xksclient"
	codec "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func (a *api) createStore(ctx context.Context, r *service.Request, in *wire.CreateCustomKeyStoreRequest) (fsm.Args, *wire.CreateCustomKeyStoreResponse, error) {
	if err := r.CheckRegionQuota(r.Region); err != nil {
		return nil, nil, err
	}
	store := fsm.CustomKeyStore{
		Account: r.Principal.Account, Region: r.Region, ID: "cks-" + hex.EncodeToString(crypto.Random(9))[:17],
		Name: in.CustomKeyStoreName, Created: r.Now, State: awstypes.Disconnected,
	}
	setUp := a.setUpHSMStore
	if in.CustomKeyStoreType == externalStore {
		setUp = a.setUpProxy
	}
	if err := setUp(ctx, r, &store, in); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("customKeyStoreId", store.ID)
	return fsm.CreateCustomStore{Store: store}, &wire.CreateCustomKeyStoreResponse{CustomKeyStoreId: &store.ID}, nil
}

// setUpProxy fills in and validates a new external key store.
func (a *api) setUpProxy(ctx context.Context, r *service.Request, store *fsm.CustomKeyStore, in *wire.CreateCustomKeyStoreRequest) error {
	if err := a.configure(store, createSettings(in)); err != nil {
		return err
	}
	if refusal := store.CheckConflicts(r.View.CustomKeyStores(store.Account, store.Region)); refusal != nil {
		return refusal
	}
	_, err := routeOf(r.View, store)
	if store.Service == "" { // with an endpoint service, AWS makes its first call only when the store is connected
		err = a.checkProxy(ctx, r, store)
	}
	return storeFailure(err)
}

// createdStore rebuilds the response for a retry of a CreateCustomKeyStore that was already
// applied.
func createdStore(r *service.Request, once *fsm.IdempotencyRecord) (*wire.CreateCustomKeyStoreResponse, error) {
	if len(once.IDs) != 1 {
		return nil, fmt.Errorf("kmsd: exactly-once entry of CreateCustomKeyStore names %d stores", len(once.IDs))
	}
	r.Record.ResponseElements.String("customKeyStoreId", once.IDs[0])
	return &wire.CreateCustomKeyStoreResponse{CustomKeyStoreId: &once.IDs[0]}, nil
}

func connectivity(store *fsm.CustomKeyStore) string {
	if store.Service != "" {
		return endpointService
	}
	return publicEndpoint
}

// configure applies the proxy settings of a request to a store.
func (a *api) configure(store *fsm.CustomKeyStore, s proxySettings) error {
	switch public := cmp.Or(s.connectivity, connectivity(store)) == publicEndpoint; {
	case public && (s.service != nil || s.owner != nil):
		return invalid("A VPC endpoint service can be specified only with an XksProxyConnectivity of VPC_ENDPOINT_SERVICE.")
	case public:
		store.Service, store.ServiceOwner = "", ""
	case s.service == nil && store.Service == "":
		return invalid("You must specify an XksProxyVpcEndpointServiceName for an XksProxyConnectivity of VPC_ENDPOINT_SERVICE.")
	default:
		store.Service, store.ServiceOwner = cmp.Or(text(s.service), store.Service), cmp.Or(text(s.owner), store.ServiceOwner, store.Account)
	}
	store.Endpoint, store.Path = cmp.Or(text(s.endpoint), store.Endpoint), cmp.Or(text(s.path), store.Path)
	if s.credential == nil {
		return nil
	}
	store.AccessKeyID = string(s.credential.AccessKeyId)
	return a.setSecret(store, s.credential.RawSecretAccessKey)
}

func (a *api) setSecret(store *fsm.CustomKeyStore, secret codec.SensitiveString) (err error) {
	if store.Secret, err = a.Keyring.Seal(proxyPurpose, proxySecretName(store), []byte(secret)); err != nil {
		return fmt.Errorf("sealing the secret of a custom key store: %w", err)
	}
	return nil
}

// ownStore returns a copy of one of the caller's stores, for use in a command.
func ownStore(r *service.Request, id string) (fsm.CustomKeyStore, error) {
	had, ok := r.View.CustomKeyStore(r.Principal.Account, r.Region, id)
	if !ok {
		return fsm.CustomKeyStore{}, fsm.ErrNoCustomStore
	}
	r.Record.Additional.String("customKeyStoreName", had.Name)
	if had.InModule() {
		r.Record.Additional.String("clusterId", had.Cluster)
	}
	store := *had
	store.ModIndex = 0
	return store, nil
}

// updateStore can change the name in any state, the path and the credential while the store is
// connected or disconnected, and the other settings only while it is disconnected.
func (a *api) updateStore(ctx context.Context, r *service.Request, in *wire.UpdateCustomKeyStoreRequest) (fsm.Args, *wire.UpdateCustomKeyStoreResponse, error) {
	had, err := ownStore(r, in.CustomKeyStoreId)
	if err != nil {
		return nil, nil, err
	}
	if had.InModule() {
		if err := a.updateHSMStore(&had, in); err != nil {
			return nil, nil, err
		}
		return fsm.SetCustomStore{Store: had}, &wire.UpdateCustomKeyStoreResponse{}, nil
	}
	if in.CloudHsmClusterId != nil || in.KeyStorePassword != nil {
		return nil, nil, errNotCloudHSM
	}
	store, settings := had, updateSettings(in)
	store.Name = cmp.Or(text(in.NewCustomKeyStoreName), had.Name)
	if err := a.configure(&store, settings); err != nil {
		return nil, nil, err
	}
	ofProxy := settings != proxySettings{}
	moves := store.Endpoint != had.Endpoint || store.Service != had.Service || store.ServiceOwner != had.ServiceOwner
	if moves && had.State == awstypes.Connected || ofProxy && had.State == awstypes.ConnectionFailed {
		return nil, nil, had.WrongState()
	}
	if refusal := store.CheckConflicts(r.View.CustomKeyStores(store.Account, store.Region)); refusal != nil {
		return nil, nil, refusal
	}
	if ofProxy {
		if err := a.checkProxy(ctx, r, &store); err != nil {
			return nil, nil, storeFailure(err)
		}
	}
	return fsm.SetCustomStore{Store: store}, &wire.UpdateCustomKeyStoreResponse{}, nil
}

// connectStore succeeds even if the proxy or HSM fails: the outcome is reported in the store's
// connection state. A connected store stays connected, because a transient fault would otherwise
// make all its keys unavailable.
func (a *api) connectStore(
	ctx context.Context, r *service.Request, in *wire.ConnectCustomKeyStoreRequest,
) (fsm.Args, *wire.ConnectCustomKeyStoreResponse, error) {
	store, err := ownStore(r, in.CustomKeyStoreId)
	switch {
	case err != nil:
		return nil, nil, err
	case store.State == awstypes.ConnectionFailed:
		return nil, nil, store.WrongState()
	case store.State == awstypes.Disconnected && store.InModule():
		store.Failure, err = a.connectHSM(ctx, r, &store)
	case store.State == awstypes.Disconnected:
		store.Failure, err = a.connectProxy(ctx, r, &store)
	}
	if err != nil {
		return nil, nil, err
	}
	store.State = awstypes.Connected
	if store.Failure != "" {
		store.State = awstypes.ConnectionFailed
	}
	return fsm.SetCustomStore{Store: store}, &wire.ConnectCustomKeyStoreResponse{}, nil
}

// connectProxy returns the ConnectionErrorCode, or "" if the store can be connected.
func (a *api) connectProxy(ctx context.Context, r *service.Request, store *fsm.CustomKeyStore) (string, error) {
	err := a.checkProxy(ctx, r, store)
	if f, ok := failureOf(err); ok && !errors.Is(err, xksclient.Overloaded) {
		return f.connection, nil
	}
	return "", storeFailure(err)
}

func disconnectStore(
	_ context.Context, r *service.Request, in *wire.DisconnectCustomKeyStoreRequest,
) (fsm.Args, *wire.DisconnectCustomKeyStoreResponse, error) {
	store, err := ownStore(r, in.CustomKeyStoreId)
	if err != nil {
		return nil, nil, err
	}
	if store.State == awstypes.Disconnected {
		return nil, nil, store.WrongState()
	}
	store.State, store.Failure = awstypes.Disconnected, ""
	return fsm.SetCustomStore{Store: store}, &wire.DisconnectCustomKeyStoreResponse{}, nil
}

func deleteStore(_ context.Context, r *service.Request, in *wire.DeleteCustomKeyStoreRequest) (fsm.Args, *wire.DeleteCustomKeyStoreResponse, error) {
	store, err := ownStore(r, in.CustomKeyStoreId)
	if err != nil {
		return nil, nil, err
	}
	return fsm.DeleteCustomStore{Account: store.Account, Region: store.Region, ID: store.ID}, &wire.DeleteCustomKeyStoreResponse{}, nil
}

func describeStores(_ context.Context, r *service.Request, in *wire.DescribeCustomKeyStoresRequest) (*wire.DescribeCustomKeyStoresResponse, error) {
	page := page{operation: "DescribeCustomKeyStores", owner: r.Principal.Account + "/" + r.Region}
	after, err := page.after(in.Marker)
	if err != nil {
		return nil, err
	}
	stores := r.View.CustomKeyStores(r.Principal.Account, r.Region)
	if id, name := text(in.CustomKeyStoreId), text(in.CustomKeyStoreName); id != "" || name != "" {
		stores = slices.DeleteFunc(stores, func(s *fsm.CustomKeyStore) bool { return s.ID != id && s.Name != name })
		if len(stores) == 0 {
			return nil, fsm.ErrNoCustomStore
		}
	}
	stores = slices.DeleteFunc(stores, func(s *fsm.CustomKeyStore) bool { return s.ID <= after })
	n := limit(in.Limit, len(stores), len(stores))
	out := &wire.DescribeCustomKeyStoresResponse{CustomKeyStores: make([]wire.CustomKeyStoresListEntry, n), Truncated: new(n < len(stores))}
	for i, s := range stores[:n] {
		out.CustomKeyStores[i] = storeEntry(s)
	}
	if *out.Truncated {
		out.NextMarker = page.marker(stores[n-1].ID)
	}
	return out, nil
}

func storeEntry(s *fsm.CustomKeyStore) wire.CustomKeyStoresListEntry {
	entry := wire.CustomKeyStoresListEntry{
		CustomKeyStoreId: &s.ID, CustomKeyStoreName: &s.Name, CreationDate: new(time.UnixMilli(s.Created).UTC()),
		ConnectionState: string(s.State), ConnectionErrorCode: s.Failure,
	}
	if s.InModule() {
		entry.CustomKeyStoreType, entry.CloudHsmClusterId, entry.TrustAnchorCertificate = cloudHSMStore, &s.Cluster, &s.Anchor
		return entry
	}
	proxy := &wire.XksProxyConfigurationType{
		Connectivity: connectivity(s), AccessKeyId: new(codec.SensitiveString(s.AccessKeyID)), UriEndpoint: &s.Endpoint, UriPath: &s.Path,
	}
	if s.Service != "" {
		proxy.VpcEndpointServiceName, proxy.VpcEndpointServiceOwner = &s.Service, &s.ServiceOwner
	}
	entry.CustomKeyStoreType, entry.XksProxyConfiguration = externalStore, proxy
	return entry
}
