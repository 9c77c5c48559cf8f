package admin

// RevokeSessionsRequest is POST /v1/session-revocations. It invalidates the temporary credentials and
// console sign-in links of all accounts.
type RevokeSessionsRequest struct{}

// RevokeSessionsResponse is empty.
type RevokeSessionsResponse struct{}

// Decode implements wire.Request.
func (v *RevokeSessionsRequest) Decode(body []byte) error { return decode(body, noCheck) }

// AppendJSON implements wire.Response.
func (v *RevokeSessionsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
