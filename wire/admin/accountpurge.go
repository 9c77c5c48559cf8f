package admin

// PurgeAccountRequest is DELETE /v1/accounts/{accountId}/values, which deletes some of a closed
// account's secrets, parameters and KMIP objects. A GET of that path only counts them.
type PurgeAccountRequest struct {
	AccountID string `json:"accountId"` // 12 digits
}

// PreviewAccountPurgeResponse is what a closed account still stores.
type PreviewAccountPurgeResponse struct {
	Secrets     int   `json:"secrets"` // including replicas
	Parameters  int   `json:"parameters"`
	KMIPObjects int   `json:"kmipObjects"`
	Bytes       int64 `json:"bytes"` // as the byte quotas count them
}

// PurgeAccountResponse is the result of one step.
type PurgeAccountResponse struct {
	// Done is set if nothing was left to delete. Repeat the call until it is.
	Done bool `json:"done"`
}

// Decode implements wire.Request.
func (v *PurgeAccountRequest) Decode(body []byte) error {
	return (*CloseAccountRequest)(v).Decode(body)
}

// AppendJSON implements wire.Response.
func (v *PreviewAccountPurgeResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *PurgeAccountResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
