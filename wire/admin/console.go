package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// CreateConsoleLinkRequest creates a link that signs a browser in as the caller.
type CreateConsoleLinkRequest struct{}

// CreateConsoleLinkResponse has the token of a sign-in link, which cannot be retrieved later.
type CreateConsoleLinkResponse struct {
	Token   wire.SensitiveString `json:"token"`
	Expires time.Time            `json:"expires"`
}

// ConsoleLoginRequest exchanges a link's token for a session.
type ConsoleLoginRequest struct {
	Token wire.SensitiveString `json:"token"`
}

// ConsoleLoginResponse has the temporary credentials of the link's creator.
type ConsoleLoginResponse struct {
	AccessKeyID     string               `json:"accessKeyId"`
	SecretAccessKey wire.SensitiveString `json:"secretAccessKey"`
	SessionToken    wire.SensitiveString `json:"sessionToken"`
	Expiration      time.Time            `json:"expiration"`
	ARN             string               `json:"arn"`
	AccountID       string               `json:"accountId"`
}

// The token has no constraints, because their errors quote values.
func (v *ConsoleLoginRequest) check(c *wire.Checker) {
	c.Required("token", v.Token != "")
}

// AppendJSON implements wire.Response.
func (v *CreateConsoleLinkResponse) AppendJSON(dst []byte) []byte {
	dst = wire.AppendText(append(dst, '{'), "token", string(v.Token))
	return append(wire.AppendText(dst, "expires", v.Expires.UTC().Format(time.RFC3339Nano)), '}')
}

// AppendJSON implements wire.Response.
func (v *ConsoleLoginResponse) AppendJSON(dst []byte) []byte {
	dst = wire.AppendText(append(dst, '{'), "accessKeyId", v.AccessKeyID)
	dst = wire.AppendText(dst, "secretAccessKey", string(v.SecretAccessKey))
	dst = wire.AppendText(dst, "sessionToken", string(v.SessionToken))
	dst = wire.AppendText(dst, "expiration", v.Expiration.UTC().Format(time.RFC3339Nano))
	dst = wire.AppendText(dst, "arn", v.ARN)
	return append(wire.AppendText(dst, "accountId", v.AccountID), '}')
}
