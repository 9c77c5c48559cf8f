package admin

import "github.com/kmsd/kmsd/wire"

// KeyMaterialsRequest retires or reinstates materials. It names a key by its ID or ARN, and its materials as
// ListKeyRotations does.
type KeyMaterialsRequest struct {
	KeyID       string   `json:"keyId"`
	MaterialIDs []string `json:"keyMaterialIds"`
}

// KeyMaterialsResponse means that the change is in effect on all nodes, and in all Regions.
type KeyMaterialsResponse struct{}

var ruleMaterialIDs = wire.ListRule{Min: 1, Max: 500, Element: &wire.TextRule{Min: 64, Max: 64}}

func (v *KeyMaterialsRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &rulePolicyKeyID)
	c.Required("keyMaterialIds", v.MaterialIDs != nil)
	c.Texts("keyMaterialIds", v.MaterialIDs, &ruleMaterialIDs)
}

// AppendJSON implements wire.Response.
func (v *KeyMaterialsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
