package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// KeyInventory returns one page of the caller's keys in the client's Region.
func (c *Client) KeyInventory(ctx context.Context, in *admin.ListKeyInventoryRequest) (*admin.ListKeyInventoryResponse, error) {
	page := new(admin.ListKeyInventoryResponse)
	if err := c.do(ctx, call{method: http.MethodPost, path: "/v1/key-inventory", body: in}, page); err != nil {
		return nil, err
	}
	return page, nil
}
