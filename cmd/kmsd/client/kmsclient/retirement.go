package kmsclient

import (
	"context"

	"github.com/kmsd/kmsd/wire/admin"
)

// SetRetirement retires materials of a key in the client's Region, or undoes that.
func (c *Client) SetRetirement(ctx context.Context, key string, materialIDs []string, retired bool) error {
	op := admin.ReinstateKeyMaterial
	if retired {
		op = admin.RetireKeyMaterial
	}
	_, err := c.callAdmin(ctx, op, &admin.KeyMaterialsRequest{KeyID: key, MaterialIDs: materialIDs}, true)
	return err
}
