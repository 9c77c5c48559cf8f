package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// CreateKMIPClient creates a client of the KMIP listener, and returns its certificate.
func (c *Client) CreateKMIPClient(ctx context.Context, in *admin.CreateKMIPClientRequest) (*admin.KMIPCredential, error) {
	out := new(admin.KMIPCredential)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/kmip/clients", body: in, changes: true}, out)
}

// RenewKMIPClient returns a new certificate for a client.
func (c *Client) RenewKMIPClient(ctx context.Context, in *admin.RenewKMIPClientRequest) (*admin.KMIPCredential, error) {
	out := new(admin.KMIPCredential)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/kmip/clients/renewal", body: in, changes: true}, out)
}

// RevokeKMIPClient deletes a client, or one of its key pairs.
func (c *Client) RevokeKMIPClient(ctx context.Context, in *admin.RevokeKMIPClientRequest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/kmip/clients/revocation", body: in, changes: true}, nil)
}

// KMIPClients lists the clients of the caller's account.
func (c *Client) KMIPClients(ctx context.Context) (*admin.ListKMIPClientsResponse, error) {
	all := &admin.ListKMIPClientsResponse{Clients: []admin.KMIPClient{}}
	return all, eachPage(ctx, c, "/v1/kmip/clients", func(page *admin.ListKMIPClientsResponse) string {
		all.Clients = append(all.Clients, page.Clients...)
		return page.NextMarker
	})
}

// KMIPAuthority returns the certificates that KMIP clients must trust.
func (c *Client) KMIPAuthority(ctx context.Context) (*admin.GetKMIPAuthorityResponse, error) {
	out := new(admin.GetKMIPAuthorityResponse)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/kmip/ca", public: true}, out)
}

// RotateKMIPAuthority creates the next KMIP CA or, if finish is set, activates it.
func (c *Client) RotateKMIPAuthority(ctx context.Context, finish bool) error {
	in := &admin.RotateKMIPAuthorityRequest{Finish: &finish}
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/kmip/ca/rotation", body: in, local: true, changes: true}, nil)
}
