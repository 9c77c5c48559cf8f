package adminclient

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// CreateAccount creates an account. If the ID is empty, the cluster picks one at random. The root
// user's secret is redacted when printed, like a join token (see CreateJoinToken).
func (c *Client) CreateAccount(ctx context.Context, accountID string) (*admin.RootCredential, error) {
	in := &admin.CreateAccountRequest{}
	if accountID != "" {
		in.AccountID = &accountID
	}
	out := new(admin.RootCredential)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/accounts", body: in, changes: true}, out)
}

// Accounts lists all accounts, sorted by id.
func (c *Client) Accounts(ctx context.Context) (*admin.ListAccountsResponse, error) {
	all := &admin.ListAccountsResponse{Accounts: []admin.Account{}}
	query := url.Values{}
	for {
		var page admin.ListAccountsResponse
		if err := c.do(ctx, call{method: http.MethodGet, path: "/v1/accounts", query: query}, &page); err != nil {
			return nil, err
		}
		all.Accounts = append(all.Accounts, page.Accounts...)
		if page.NextMarker == "" {
			return all, nil
		}
		query.Set("marker", page.NextMarker)
	}
}

// CloseAccount closes an account permanently.
func (c *Client) CloseAccount(ctx context.Context, accountID string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/accounts/", segment: accountID, mayBeLocal: true, changes: true}, nil)
}

// PreviewAccountPurge counts the values and keys of a closed account.
func (c *Client) PreviewAccountPurge(ctx context.Context, accountID string) (*admin.PreviewAccountPurgeResponse, error) {
	out := new(admin.PreviewAccountPurgeResponse)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/accounts/", segment: accountID, rest: "/values", mayBeLocal: true}, out)
}

// PurgeAccount deletes all values of a closed account, in as many calls as that takes.
func (c *Client) PurgeAccount(ctx context.Context, accountID string) error {
	step := call{method: http.MethodDelete, path: "/v1/accounts/", segment: accountID, rest: "/values", mayBeLocal: true, changes: true}
	for {
		var out admin.PurgeAccountResponse
		if err := c.do(ctx, step, &out); err != nil || out.Done {
			return err
		}
	}
}

// DeleteAccountKeys schedules the deletion of all keys of a closed account, and returns the date of the last ones.
func (c *Client) DeleteAccountKeys(ctx context.Context, accountID string) (time.Time, error) {
	in := &admin.DeleteAccountKeysRequest{AccountID: accountID}
	step := call{method: http.MethodPost, path: "/v1/account-key-deletions", body: in, mayBeLocal: true, changes: true}
	for {
		var out admin.DeleteAccountKeysResponse
		if err := c.do(ctx, step, &out); err != nil || out.NextMarker == "" {
			return out.DeletionDate, err
		}
		in.Marker = &out.NextMarker
	}
}

// RevokeSessions invalidates the temporary credentials of all accounts.
func (c *Client) RevokeSessions(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/session-revocations", changes: true}, nil)
}

// OperatorAccount asks the node for the operator account.
func (c *Client) OperatorAccount(ctx context.Context) (string, error) {
	s, err := c.Status(ctx)
	if err == nil && s.OperatorAccount == "" {
		err = errors.New("the node does not know the operator account yet")
	}
	if err != nil {
		return "", err
	}
	return s.OperatorAccount, nil
}
