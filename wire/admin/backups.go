package admin

// KeyCount is a number of keys, key materials and values. A key has one material for each rotation,
// and multi-Region keys share theirs.
type KeyCount struct {
	Keys         int `json:"keys"`
	KeyMaterials int `json:"keyMaterials"`
	// Values counts versions of secrets and parameters, and KMIP objects and clients.
	Values int `json:"values,omitempty"`
}
