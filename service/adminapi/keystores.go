package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/xks"
)

// storeOps returns the operations on key stores. Each account has its own key stores and authorizes
// these calls with its own policies, so operators have no control over other accounts' keys.
func (a *api) storeOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.CreateKeyStoreRequest, wire.KeyStoreCredential]{
			Identity: "kmsd:CreateKeyStore",
			On: func(r *service.Request, in *wire.CreateKeyStoreRequest) service.Resource {
				return storeResource(r, in.Name)
			},
			Check:  func(in *wire.CreateKeyStoreRequest) error { return checkStoreRules((*wire.KeyStoreRules)(in)) },
			Params: func(in *wire.CreateKeyStoreRequest, p *audit.Params) { recordRules(p, (*wire.KeyStoreRules)(in)) },
			Write:  a.createKeyStore, Repeat: a.repeatStoreCredential,
		}.Serve(wire.CreateKeyStore),
		service.Op[wire.ListKeyStoresRequest, wire.ListKeyStoresResponse]{
			Identity: "kmsd:ListKeyStores",
			On:       func(r *service.Request, _ *wire.ListKeyStoresRequest) service.Resource { return storeResource(r, "*") },
			Params:   func(in *wire.ListKeyStoresRequest, p *audit.Params) { p.OptString("marker", in.Marker) },
			Read:     listKeyStores,
		}.Serve(wire.ListKeyStores),
		service.Op[wire.SetKeyStoreRequest, wire.SetKeyStoreResponse]{
			Identity: "kmsd:SetKeyStore",
			On: func(r *service.Request, in *wire.SetKeyStoreRequest) service.Resource {
				return storeResource(r, in.Name)
			},
			Check:  func(in *wire.SetKeyStoreRequest) error { return checkStoreRules((*wire.KeyStoreRules)(in)) },
			Params: func(in *wire.SetKeyStoreRequest, p *audit.Params) { recordRules(p, (*wire.KeyStoreRules)(in)) },
			Write:  setKeyStore,
			Repeat: emptyResponse[wire.SetKeyStoreResponse],
		}.Serve(wire.SetKeyStore),
		service.Op[wire.RotateKeyStoreRequest, wire.KeyStoreCredential]{
			Identity: "kmsd:RotateKeyStore",
			On: func(r *service.Request, in *wire.RotateKeyStoreRequest) service.Resource {
				return storeResource(r, in.Name)
			},
			Params: func(in *wire.RotateKeyStoreRequest, p *audit.Params) {
				p.String("name", in.Name)
				p.OptBool("finish", in.Finish)
				p.OptBool("cancel", in.Cancel)
			},
			Check: func(in *wire.RotateKeyStoreRequest) error {
				if given(in.Finish) && given(in.Cancel) {
					return invalid("'finish' and 'cancel' cannot be used together.")
				}
				return nil
			},
			Write: a.rotateKeyStore, Repeat: a.repeatStoreCredential,
		}.Serve(wire.RotateKeyStore),
		service.Op[wire.DeleteKeyStoreRequest, wire.DeleteKeyStoreResponse]{
			Identity: "kmsd:DeleteKeyStore",
			On: func(r *service.Request, in *wire.DeleteKeyStoreRequest) service.Resource {
				return storeResource(r, in.Name)
			},
			Params: func(in *wire.DeleteKeyStoreRequest, p *audit.Params) { p.String("name", in.Name) },
			Write:  deleteKeyStore,
			Repeat: emptyResponse[wire.DeleteKeyStoreResponse],
		}.Serve(wire.DeleteKeyStore),
	}
}

func storeResource(r *service.Request, name string) service.Resource {
	return service.Resource{ARN: awstypes.KeyStoreARN(r.Principal.Account, name)}
}

func recordRules(p *audit.Params, in *wire.KeyStoreRules) {
	p.String("name", in.Name)
	p.Strings("keys", in.Keys)
	p.Strings("principals", in.Principals)
	p.Strings("services", in.Services)
	p.Strings("regions", in.Regions)
	audit.OptInt(p, "rate", in.Rate)
}

func checkStoreRules(in *wire.KeyStoreRules) error {
	for _, rule := range slices.Concat(in.Principals, in.Services, in.Regions) {
		if len(rule) > fsm.MaxStoreRule {
			return invalid(fmt.Sprintf("Each value at 'principals', 'services' and 'regions' can have at most %d bytes.", fsm.MaxStoreRule))
		}
	}
	for _, name := range in.Regions {
		if !strings.HasSuffix(name, "*") && !awstypes.ValidRegion(name) {
			return invalid("The value '" + name + "' at 'regions' is not the name of a Region.")
		}
	}
	return nil
}

// checkStoreKeys checks that AWS KMS can use the keys, and that the caller may share them.
func checkStoreKeys(r *service.Request, s *fsm.XKSProxyStore) error {
	ids := map[string]bool{}
	for _, text := range s.Keys {
		arn, _ := awstypes.ParseARN(text)
		id := strings.TrimPrefix(arn.Resource, "key/")
		key, ok := r.View.Key(arn.Region, id)
		switch {
		case !ok || key.ARN() != text || key.Account != r.Principal.Account:
			return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + r.Principal.Account + " has no key '" + text + "'."}
		case key.Spec != awstypes.SymmetricDefault:
			return &awstypes.Error{
				Code: awstypes.CodeUnsupportedOperation, Message: text + " is not a symmetric encryption key. AWS KMS supports only those in an external key store.",
			}
		case key.Manager != awstypes.ManagerCustomer:
			return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: text + " is an AWS managed key."}
		case key.External != nil: // its material must never encrypt without the external key
			return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: text + " is in a custom key store."}
		case ids[id]:
			return invalid("Key IDs must be unique in a key store, but two keys have the ID " + id + ".")
		}
		ids[id] = true
	}
	return r.CheckStoreShares(s)
}

// changeRules applies the given rules to a key store. An empty list is stored as nil.
func changeRules(s *fsm.XKSProxyStore, in *wire.KeyStoreRules) {
	for _, l := range []struct {
		given []string
		into  *[]string
	}{{in.Keys, &s.Keys}, {in.Principals, &s.Principals}, {in.Services, &s.Services}, {in.Regions, &s.Regions}} {
		switch {
		case len(l.given) > 0:
			*l.into = l.given
		case l.given != nil:
			*l.into = nil
		}
	}
	if in.Rate != nil {
		s.Rate = uint32(*in.Rate)
	}
}

func (a *api) createKeyStore(_ context.Context, r *service.Request, in *wire.CreateKeyStoreRequest) (fsm.Args, *wire.KeyStoreCredential, error) {
	if _, taken := r.View.XKSProxyStore(r.Principal.Account, in.Name); taken {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The key store " + in.Name + " already exists."}
	}
	store := fsm.XKSProxyStore{Account: r.Principal.Account, Name: in.Name, Created: r.Now}
	changeRules(&store, (*wire.KeyStoreRules)(in))
	if err := checkStoreKeys(r, &store); err != nil {
		return nil, nil, err
	}
	key, out, err := a.newStoreCredential(r, &store)
	if err != nil {
		return nil, nil, err
	}
	return fsm.CreateKeyStore{Store: store, AccessKey: *key}, out, nil
}

// newStoreCredential creates a credential with the lengths that AWS KMS accepts.
func (a *api) newStoreCredential(r *service.Request, s *fsm.XKSProxyStore) (*fsm.AccessKey, *wire.KeyStoreCredential, error) {
	id, secret := service.NewStoreCredential()
	sealed, term, err := a.seal(id, secret)
	if err != nil {
		return nil, nil, fmt.Errorf("sealing a new credential: %w", err)
	}
	r.Record.ResponseElements.String("accessKeyId", id)
	return &fsm.AccessKey{
		ID: id, Account: s.Account, Type: awstypes.PrincipalKeyStore, UniqueID: s.Name, Status: fsm.StatusActive, Created: r.Now, SecretTerm: term, Secret: sealed,
	}, &wire.KeyStoreCredential{URIPathPrefix: pathPrefix(s), AccessKeyID: id, SecretAccessKey: runtime.SensitiveString(secret)}, nil
}

func pathPrefix(s *fsm.XKSProxyStore) string { return "/" + s.Account + "/" + s.Name }

// repeatStoreCredential rebuilds a lost response from the sealed secret in the state. The credential gives the
// use of the store's keys, so the caller must still be allowed to share them.
func (a *api) repeatStoreCredential(r *service.Request, once *fsm.IdempotencyRecord) (*wire.KeyStoreCredential, error) {
	var in wire.RotateKeyStoreRequest // it has all the fields that a creation needs here
	if err := json.Unmarshal(r.Body, &in); err != nil {
		return nil, err
	}
	s, err := namedStore(r, in.Name)
	if err != nil {
		return nil, err
	}
	keys := storeCredentials(r, s)
	if given(in.Finish) || given(in.Cancel) {
		return &wire.KeyStoreCredential{URIPathPrefix: pathPrefix(s), AccessKeyID: keys[0].ID}, nil
	}
	if err := r.CheckStoreShares(s); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(keys, func(k *fsm.AccessKey) bool { return k.ID == createdID(once) })
	if i < 0 {
		return nil, &awstypes.Error{
			Code: awstypes.CodeConflict, Message: "The credential that this request created no longer exists. Run kmsd xks list to see the current ones.",
		}
	}
	key := keys[i]
	secret, err := a.keyring.Open(service.SecretPurpose, key.ID, key.Secret)
	if err != nil {
		return nil, fmt.Errorf("opening the new credential: %w", err)
	}
	r.Record.ResponseElements.String("accessKeyId", key.ID)
	return &wire.KeyStoreCredential{URIPathPrefix: pathPrefix(s), AccessKeyID: key.ID, SecretAccessKey: runtime.SensitiveString(secret)}, nil
}

func listKeyStores(_ context.Context, r *service.Request, in *wire.ListKeyStoresRequest) (*wire.ListKeyStoresResponse, error) {
	out := &wire.ListKeyStoresResponse{KeyStores: []wire.KeyStore{}} // [] and not null
	for _, s := range r.View.XKSProxyStores(r.Principal.Account) {
		store := wire.KeyStore{
			Name: s.Name, URIPathPrefix: pathPrefix(s), Created: time.UnixMilli(s.Created).UTC(),
			Keys: s.Keys, Principals: s.Principals, Services: s.Services, Regions: s.Regions, Rate: int(s.Rate),
		}
		for _, k := range storeCredentials(r, s) {
			access := wire.KeyStoreAccess{AccessKeyID: k.ID, Created: time.UnixMilli(k.Created).UTC()}
			if used := r.LastSignedTo(k.ID, xks.ServiceName); used != nil {
				access.LastUsed = new(time.UnixMilli(used.Time).UTC())
			}
			store.Credentials = append(store.Credentials, access)
		}
		out.KeyStores = append(out.KeyStores, store)
	}
	out.KeyStores, out.NextMarker = pageAfter(out.KeyStores, in.Marker, func(s *wire.KeyStore) string { return s.URIPathPrefix })
	return out, nil
}

// storeCredentials returns the credentials of a key store, the oldest first.
func storeCredentials(r *service.Request, s *fsm.XKSProxyStore) []*fsm.AccessKey {
	keys := r.View.AccessKeys(s.Account, awstypes.PrincipalKeyStore, s.Name)
	slices.SortStableFunc(keys, func(a, b *fsm.AccessKey) int { return cmp.Compare(a.Created, b.Created) })
	return keys
}

func namedStore(r *service.Request, name string) (*fsm.XKSProxyStore, error) {
	s, ok := r.View.XKSProxyStore(r.Principal.Account, name)
	if !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The key store " + name + " does not exist."}
	}
	next := *s
	next.ModIndex = 0
	return &next, nil
}

// setKeyStore changes the rules. The caller must be allowed to share all keys, including those
// already in the key store, because the rules govern how all of them are shared.
func setKeyStore(_ context.Context, r *service.Request, in *wire.SetKeyStoreRequest) (fsm.Args, *wire.SetKeyStoreResponse, error) {
	s, err := namedStore(r, in.Name)
	if err != nil {
		return nil, nil, err
	}
	changeRules(s, (*wire.KeyStoreRules)(in))
	if err := checkStoreKeys(r, s); err != nil {
		return nil, nil, err
	}
	return fsm.SetKeyStore{Store: *s}, &wire.SetKeyStoreResponse{}, nil
}

// rotateKeyStore creates another credential. That gives the caller the use of all keys, so the
// caller must be allowed to share them. With Finish it only deletes the old credential, once AWS
// KMS has used the new one. With Cancel it only deletes the new credential, until then.
func (a *api) rotateKeyStore(_ context.Context, r *service.Request, in *wire.RotateKeyStoreRequest) (fsm.Args, *wire.KeyStoreCredential, error) {
	s, err := namedStore(r, in.Name)
	if err != nil {
		return nil, nil, err
	}
	if !given(in.Finish) && !given(in.Cancel) {
		if err := r.CheckStoreShares(s); err != nil {
			return nil, nil, err
		}
		key, out, err := a.newStoreCredential(r, s)
		return fsm.SetKeyStore{Store: *s, AccessKey: key}, out, err
	}
	keys := storeCredentials(r, s)
	if len(keys) < 2 { // a rollback that keeps revocations can leave none
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The key store " + s.Name + " has no second credential."}
	}
	kept := keys[len(keys)-1]
	isNewUsed := r.LastSignedTo(kept.ID, xks.ServiceName) != nil
	switch {
	case given(in.Cancel) && isNewUsed:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The new credential " + kept.ID +
			" has been used, so AWS KMS could be locked out. Finish this rotation, and then start another."}
	case given(in.Cancel):
		kept = keys[0]
	case !isNewUsed:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "AWS KMS has not used the new credential " + kept.ID +
			" yet, so it would be locked out. Configure that credential in AWS KMS first. Its first use can take two minutes to register."}
	}
	return fsm.SetKeyStore{Store: *s, Only: kept.ID}, &wire.KeyStoreCredential{URIPathPrefix: pathPrefix(s), AccessKeyID: kept.ID}, nil
}

func deleteKeyStore(_ context.Context, r *service.Request, in *wire.DeleteKeyStoreRequest) (fsm.Args, *wire.DeleteKeyStoreResponse, error) {
	if _, err := namedStore(r, in.Name); err != nil {
		return nil, nil, err
	}
	return fsm.DeleteKeyStore{Account: r.Principal.Account, Name: in.Name}, &wire.DeleteKeyStoreResponse{}, nil
}
