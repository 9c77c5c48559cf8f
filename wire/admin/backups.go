package admin

import "github.com/kmsd/kmsd/wire"

// KeyCount is a number of keys, key materials and values. A key has one material for each rotation,
// and multi-Region keys share theirs.
type KeyCount struct {
	Keys         int `json:"keys"`
	KeyMaterials int `json:"keyMaterials"`
	// Values counts versions of secrets and parameters, and KMIP objects and clients.
	Values int `json:"values,omitempty"`
}

// ConfirmBackupRequest reports that a backup was saved. Any node accepts it, and it can be repeated.
type ConfirmBackupRequest struct {
	Receipt string `json:"receipt"` // from the file's header
}

// ConfirmBackupResponse means that the backup counts.
type ConfirmBackupResponse struct{}

var ruleReceipt = wire.TextRule{Min: 1, Max: 256}

func (v *ConfirmBackupRequest) check(c *wire.Checker) {
	requiredText(c, "receipt", v.Receipt, &ruleReceipt)
}

// AppendJSON implements wire.Response.
func (v *ConfirmBackupResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
