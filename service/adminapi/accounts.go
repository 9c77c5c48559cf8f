package adminapi

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	runtime "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// accountOps returns the operations on accounts. CreateAccount has the Once trait (idempotency),
// unlike the other writes whose responses contain a secret. Otherwise a retry could create a second
// account that the operator does not know about.
func (a *api) accountOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.CreateAccountRequest, wire.RootCredential]{
			Operator: "kmsd:CreateAccount",
			Custody:  "creates an account that a policy or grant already names", CustodyIf: claimsNamedAccount,
			Params: func(in *wire.CreateAccountRequest, p *audit.Params) { p.OptString("accountId", in.AccountID) },
			Write:  a.createAccount, Repeat: a.repeatRootCredential,
		}.Serve(wire.CreateAccount),
		service.Op[wire.ListAccountsRequest, wire.ListAccountsResponse]{
			Operator: "kmsd:ListAccounts",
			Params:   func(in *wire.ListAccountsRequest, p *audit.Params) { p.OptString("marker", in.Marker) },
			Read:     listAccounts,
		}.Serve(wire.ListAccounts),
		service.Op[wire.CloseAccountRequest, wire.CloseAccountResponse]{
			Operator: "kmsd:CloseAccount", Custody: "closes accounts",
			Params: func(in *wire.CloseAccountRequest, p *audit.Params) { p.String("accountId", in.AccountID) },
			Write:  closeAccount,
			Repeat: emptyResponse[wire.CloseAccountResponse],
		}.Serve(wire.CloseAccount),
		previewAccountPurgeOp(),
		purgeAccountOp(),
		deleteAccountKeysOp(),
	}
}

// createAccount creates an account. The command has the precondition that the ID is unused.
func (a *api) createAccount(_ context.Context, r *service.Request, in *wire.CreateAccountRequest) (fsm.Args, *wire.RootCredential, error) {
	account := freeAccount(r.View)
	if in.AccountID != nil {
		account = *in.AccountID
	}
	if _, taken := r.View.Account(account); taken {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The account " + account + " already exists."}
	}
	key, out, err := a.newRootKey(account, r.Now)
	if err != nil {
		return nil, nil, err
	}
	recordRootKey(r, &key)
	return fsm.CreateAccount{Account: fsm.Account{ID: account, Created: r.Now, Status: fsm.StatusActive}, AccessKey: key}, out, nil
}

// claimsNamedAccount reports whether the new account would inherit rights. Policies and grants can name accounts
// that the cluster lacks, for example if they were copied from AWS.
func claimsNamedAccount(view *fsm.View, in any) bool {
	account := in.(*wire.CreateAccountRequest).AccountID
	if account == nil {
		return false
	}
	_, exists := view.Account(*account)
	return !exists && view.Snapshot().NamesAccount(*account)
}

// freeAccount returns a random account id that is not in use.
func freeAccount(view *fsm.View) string {
	for {
		id := service.NewAccountID()
		if _, taken := view.Account(id); !taken {
			return id
		}
	}
}

// newRootKey creates an access key for an account's root user, and the response that contains its
// secret.
func (a *api) newRootKey(account string, now int64) (fsm.AccessKey, *wire.RootCredential, error) {
	id, secret := service.NewAccessKey("AKIA")
	sealed, term, err := a.seal(id, secret)
	if err != nil {
		return fsm.AccessKey{}, nil, fmt.Errorf("sealing a new credential: %w", err)
	}
	key := fsm.AccessKey{
		ID: id, Account: account, Type: awstypes.PrincipalRoot, UniqueID: account,
		Status: fsm.StatusActive, Created: now, SecretTerm: term, Secret: sealed,
	}
	return key, &wire.RootCredential{AccountID: account, AccessKeyID: id, SecretAccessKey: runtime.SensitiveString(secret)}, nil
}

// recordRootKey adds the account and the id of its root user's new key to the record.
func recordRootKey(r *service.Request, key *fsm.AccessKey) {
	r.Record.ResponseElements.String("accountId", key.Account)
	r.Record.ResponseElements.String("accessKeyId", key.ID)
}

func listAccounts(_ context.Context, r *service.Request, in *wire.ListAccountsRequest) (*wire.ListAccountsResponse, error) {
	after := ""
	if in.Marker != nil {
		after = *in.Marker
	}
	page, more := r.View.Accounts(after, wire.AccountsPage)
	out := &wire.ListAccountsResponse{Accounts: make([]wire.Account, len(page))}
	for i, a := range page {
		out.Accounts[i] = wire.Account{AccountID: a.ID, Status: a.Status, Created: time.UnixMilli(a.Created).UTC()}
	}
	if more {
		out.NextMarker = page[len(page)-1].ID
	}
	return out, nil
}

// closeAccount closes an account. Closing it again succeeds and changes nothing.
func closeAccount(_ context.Context, r *service.Request, in *wire.CloseAccountRequest) (fsm.Args, *wire.CloseAccountResponse, error) {
	switch _, ok := r.View.Account(in.AccountID); {
	case !ok:
		return nil, nil, noSuchAccount(in.AccountID)
	case in.AccountID == r.View.Meta().OperatorAccount:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The operator's account cannot be closed."}
	}
	return fsm.CloseAccount{ID: in.AccountID}, &wire.CloseAccountResponse{}, nil
}

func noSuchAccount(id string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + id + " does not exist."}
}
