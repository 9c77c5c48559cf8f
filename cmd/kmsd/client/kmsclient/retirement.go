package kmsclient

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/wire/admin"
)

// SetRetirement retires materials of a key in the client's Region, or undoes that.
func (c *Client) SetRetirement(ctx context.Context, key string, materialIDs []string, retired bool) error {
	path := "/v1/key-materials/reinstate"
	if retired {
		path = "/v1/key-materials/retire"
	}
	return c.callRoute(ctx, transport.DeduplicatedWrite, path, &admin.KeyMaterialsRequest{KeyID: key, MaterialIDs: materialIDs}, nil)
}
