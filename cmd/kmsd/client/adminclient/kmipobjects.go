package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// CreateKMIPObject creates an AES key in a KMIP client's group.
func (c *Client) CreateKMIPObject(ctx context.Context, in *admin.CreateKMIPObjectRequest) (*admin.CreateKMIPObjectResponse, error) {
	out := new(admin.CreateKMIPObjectResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/kmip/objects", body: in, changes: true}, out)
}

// KMIPObjects lists the objects of the caller's account. group and name select some, unless they are empty.
func (c *Client) KMIPObjects(ctx context.Context, group, name string) (*admin.ListKMIPObjectsResponse, error) {
	all, query := &admin.ListKMIPObjectsResponse{Objects: []admin.KMIPObject{}}, url.Values{}
	if group != "" {
		query.Set("group", group)
	}
	if name != "" {
		query.Set("name", name)
	}
	return all, eachSelectedPage(ctx, c, "/v1/kmip/objects", query, func(page *admin.ListKMIPObjectsResponse) string {
		all.Objects = append(all.Objects, page.Objects...)
		return page.NextMarker
	})
}
