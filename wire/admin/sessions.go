package admin

// RevokeSessionsRequest invalidates the temporary credentials and console sign-in links of all accounts.
type RevokeSessionsRequest struct{}

// RevokeSessionsResponse is empty.
type RevokeSessionsResponse struct{}

// AppendJSON implements wire.Response.
func (v *RevokeSessionsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
