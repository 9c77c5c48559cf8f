package adminapi

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// resetRootCredential gives an account's root user a new access key. The command deletes
// the old ones, which may include the one that signed this call.
func (a *api) resetRootCredential(_ context.Context, r *service.Request, in *wire.ResetRootCredentialRequest) (fsm.Args, *wire.RootCredential, error) {
	switch account, ok := r.View.Account(in.AccountID); {
	case !ok:
		return nil, nil, noSuchAccount(in.AccountID)
	case account.Status == fsm.StatusClosed:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The account " + in.AccountID + " is closed."}
	}
	key, out, err := a.newRootKey(in.AccountID, r.Now)
	if err != nil {
		return nil, nil, err
	}
	recordRootKey(r, &key)
	return fsm.ResetRootCredential{Account: in.AccountID, AccessKey: key}, out, nil
}

// seal seals an access key's secret and returns the keyring term under which it was sealed. The
// term is correct even if the keyring is rotated concurrently.
func (a *api) seal(id, secret string) (sealed []byte, term uint32, err error) {
	for {
		term = a.keyring.Current()
		sealed, err = a.keyring.Seal(service.SecretPurpose, id, []byte(secret))
		if err != nil || a.keyring.Current() == term {
			return sealed, term, err
		}
	}
}

// repeatRootCredential rebuilds a response that was lost between nodes, from the sealed secret in
// the state.
func (a *api) repeatRootCredential(r *service.Request, once *fsm.IdempotencyRecord) (*wire.RootCredential, error) {
	var in wire.CreateAccountRequest // a reset has the same member
	if err := wire.Decode(r.Body, &in); err != nil {
		return nil, err
	}
	key, ok := r.View.AccessKey(createdID(once))
	if !ok || !isRootKeyOf(r.View, key, in.AccountID) {
		return nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The credential was replaced by a later reset."}
	}
	secret, err := a.keyring.Open(service.SecretPurpose, key.ID, key.Secret)
	if err != nil {
		return nil, fmt.Errorf("opening the new credential: %w", err)
	}
	recordRootKey(r, key)
	return &wire.RootCredential{
		AccountID: key.Account, AccessKeyID: key.ID, SecretAccessKey: runtime.SensitiveString(secret),
	}, nil
}

// isRootKeyOf reports whether key belongs to the root user of the account that a request names. If the cluster
// has picked the account, the key must be the one with which it was created.
func isRootKeyOf(view *fsm.View, key *fsm.AccessKey, named *string) bool {
	account, ok := view.Account(key.Account)
	switch {
	case !ok || key.Type != awstypes.PrincipalRoot:
		return false
	case named == nil:
		return key.Created == account.Created
	}
	return account.ID == *named
}
