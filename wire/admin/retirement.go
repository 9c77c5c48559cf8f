package admin

import "github.com/kmsd/kmsd/wire"

// KeyMaterialsRequest is POST /v1/key-materials/retire and /v1/key-materials/reinstate. It names a key by its
// ID or ARN, and its materials as ListKeyRotations does.
type KeyMaterialsRequest struct {
	KeyID       string   `json:"keyId"`
	MaterialIDs []string `json:"keyMaterialIds"`
}

// KeyMaterialsResponse means that the change is in effect on all nodes, and in all Regions.
type KeyMaterialsResponse struct{}

var ruleMaterialIDs = wire.ListRule{Min: 1, Max: 500, Element: &wire.TextRule{Min: 64, Max: 64}}

// Decode implements wire.Request.
func (v *KeyMaterialsRequest) Decode(body []byte) error {
	v.KeyID = wire.Absent
	v.MaterialIDs = []string{}
	return zeroOnError(v, decode(body,
		func(c *wire.Checker) {
			c.RequiredText("keyId", &v.KeyID, &rulePolicyKeyID)
			c.Texts("keyMaterialIds", v.MaterialIDs, &ruleMaterialIDs)
		},
		member{"keyId", func(r *wire.Reader) { v.KeyID = r.Text() }},
		member{"keyMaterialIds", func(r *wire.Reader) { v.MaterialIDs = append([]string{}, r.Texts()...) }},
	))
}

// AppendJSON implements wire.Response.
func (v *KeyMaterialsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
