package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// CreateKeyStore lets AWS KMS use keys as an external key store. The secret is redacted when
// printed, like a join token.
func (c *Client) CreateKeyStore(ctx context.Context, in *admin.CreateKeyStoreRequest) (*admin.KeyStoreCredential, error) {
	out := new(admin.KeyStoreCredential)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/key-stores", body: in, changes: true}, out)
}

// KeyStores lists the key stores of the caller's account.
func (c *Client) KeyStores(ctx context.Context) (*admin.ListKeyStoresResponse, error) {
	all := &admin.ListKeyStoresResponse{KeyStores: []admin.KeyStore{}}
	return all, eachPage(ctx, c, "/v1/key-stores", func(page *admin.ListKeyStoresResponse) string {
		all.KeyStores = append(all.KeyStores, page.KeyStores...)
		return page.NextMarker
	})
}

// SetKeyStore changes the rules of a key store.
func (c *Client) SetKeyStore(ctx context.Context, in *admin.SetKeyStoreRequest) error {
	return c.do(ctx, call{method: http.MethodPut, path: "/v1/key-stores", body: in, changes: true}, nil)
}

// RotateKeyStore creates a second credential, or revokes one of the two.
func (c *Client) RotateKeyStore(ctx context.Context, in *admin.RotateKeyStoreRequest) (*admin.KeyStoreCredential, error) {
	query, out := url.Values{}, new(admin.KeyStoreCredential)
	if in.Finish != nil && *in.Finish {
		query.Set("finish", "true")
	}
	if in.Cancel != nil && *in.Cancel {
		query.Set("cancel", "true")
	}
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/key-stores/", segment: in.Name, rest: "/credential", query: query, changes: true}, out)
}

// DeleteKeyStore deletes a key store.
func (c *Client) DeleteKeyStore(ctx context.Context, name string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/key-stores/", segment: name, changes: true}, nil)
}
