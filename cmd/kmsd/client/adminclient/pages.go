package adminclient

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// eachPage repeats a call until its last page. marker points into in, and add takes one page and returns its NextMarker.
func (c *Client) eachPage[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In, marker **string, add func(*Out) string) error {
	for {
		page, err := c.Do(ctx, op, in)
		if err != nil {
			return err
		}
		next := add(page)
		if next == "" {
			return nil
		}
		*marker = &next
	}
}

// Accounts lists all accounts, sorted by ID.
func (c *Client) Accounts(ctx context.Context) (*admin.ListAccountsResponse, error) {
	in, all := new(admin.ListAccountsRequest), &admin.ListAccountsResponse{Accounts: []admin.Account{}}
	return all, c.eachPage(ctx, admin.ListAccounts, in, &in.Marker, func(page *admin.ListAccountsResponse) string {
		all.Accounts = append(all.Accounts, page.Accounts...)
		return page.NextMarker
	})
}

// JoinTokens lists the tokens with which nodes can still join, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) (*admin.ListJoinTokensResponse, error) {
	in, all := new(admin.ListJoinTokensRequest), &admin.ListJoinTokensResponse{Tokens: []admin.JoinToken{}}
	return all, c.eachPage(ctx, admin.ListJoinTokens, in, &in.Marker, func(page *admin.ListJoinTokensResponse) string {
		all.Tokens = append(all.Tokens, page.Tokens...)
		return page.NextMarker
	})
}

// KeyStores lists the key stores of the caller's account.
func (c *Client) KeyStores(ctx context.Context) (*admin.ListKeyStoresResponse, error) {
	in, all := new(admin.ListKeyStoresRequest), &admin.ListKeyStoresResponse{KeyStores: []admin.KeyStore{}}
	return all, c.eachPage(ctx, admin.ListKeyStores, in, &in.Marker, func(page *admin.ListKeyStoresResponse) string {
		all.KeyStores = append(all.KeyStores, page.KeyStores...)
		return page.NextMarker
	})
}

// KMIPClients lists the clients of the caller's account.
func (c *Client) KMIPClients(ctx context.Context) (*admin.ListKMIPClientsResponse, error) {
	in, all := new(admin.ListKMIPClientsRequest), &admin.ListKMIPClientsResponse{Clients: []admin.KMIPClient{}}
	return all, c.eachPage(ctx, admin.ListKMIPClients, in, &in.Marker, func(page *admin.ListKMIPClientsResponse) string {
		all.Clients = append(all.Clients, page.Clients...)
		return page.NextMarker
	})
}

// KMIPObjects lists the objects of the caller's account that in selects.
func (c *Client) KMIPObjects(ctx context.Context, in admin.ListKMIPObjectsRequest) (*admin.ListKMIPObjectsResponse, error) {
	all := &admin.ListKMIPObjectsResponse{Objects: []admin.KMIPObject{}}
	return all, c.eachPage(ctx, admin.ListKMIPObjects, &in, &in.Marker, func(page *admin.ListKMIPObjectsResponse) string {
		all.Objects = append(all.Objects, page.Objects...)
		return page.NextMarker
	})
}

// Allowed lists every principal that may perform an action. op is ExplainAllowed or ExplainAccessAllowed.
func (c *Client) Allowed(
	ctx context.Context, op admin.Op[admin.ExplainAllowedRequest, admin.ExplainAllowedResponse], in admin.ExplainAllowedRequest,
) (*admin.ExplainAllowedResponse, error) {
	all := &admin.ExplainAllowedResponse{Allowed: []admin.AllowedPrincipal{}}
	return all, c.eachPage(ctx, op, &in, &in.Marker, func(page *admin.ExplainAllowedResponse) string {
		all.Action, all.Resource, all.Allowed = page.Action, page.Resource, append(all.Allowed, page.Allowed...)
		all.Obstacle = page.Obstacle
		return page.NextMarker
	})
}

// Usage calls each with every page of a month's usage, of which there may be many. op is GetUsage or GetAccountUsage.
func (c *Client) Usage(
	ctx context.Context, op admin.Op[admin.GetUsageRequest, admin.GetUsageResponse], in admin.GetUsageRequest,
	each func(*admin.GetUsageResponse) error,
) error {
	for {
		page, err := c.Do(ctx, op, &in)
		if in.By != nil && IsUnknownMember(err) { // a node of f8cddcc2 has only lines by key
			in.By = nil
			continue
		}
		if err != nil {
			return err
		}
		in.Marker, page.NextMarker = new(page.NextMarker), ""
		if err := each(page); err != nil || *in.Marker == "" {
			return err
		}
	}
}

// PurgeAccount deletes all values of a closed account, in as many calls as that takes.
func (c *Client) PurgeAccount(ctx context.Context, accountID string) error {
	for {
		if out, err := c.Do(ctx, admin.PurgeAccount, &admin.PurgeAccountRequest{AccountID: accountID}); err != nil || out.Done {
			return err
		}
	}
}

// DeleteAccountKeys schedules the deletion of all keys of a closed account, and returns the date of the last ones.
func (c *Client) DeleteAccountKeys(ctx context.Context, accountID string) (date time.Time, err error) {
	in := &admin.DeleteAccountKeysRequest{AccountID: accountID}
	err = c.eachPage(ctx, admin.DeleteAccountKeys, in, &in.Marker, func(page *admin.DeleteAccountKeysResponse) string {
		date = page.DeletionDate
		return page.NextMarker
	})
	return date, err
}

// RotateManagedKeys rotates all AWS managed keys of an account, and returns their number.
func (c *Client) RotateManagedKeys(ctx context.Context, accountID string) (rotated int, err error) {
	in := &admin.RotateManagedKeysRequest{AccountID: accountID}
	err = c.eachPage(ctx, admin.RotateManagedKeys, in, &in.Marker, func(page *admin.RotateManagedKeysResponse) string {
		rotated += page.Rotated
		return page.NextMarker
	})
	return rotated, err
}
