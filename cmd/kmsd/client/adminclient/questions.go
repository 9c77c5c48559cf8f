package adminclient

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// Ready returns nil if the node is serving. Otherwise the error's Message gives the reason. Unlike
// GetStatus, it is not audited, so it works when the node cannot write its audit log.
func (c *Client) Ready(ctx context.Context) error {
	return c.send(ctx, newRequest(&admin.Declaration{Method: http.MethodGet, Effect: admin.Reads}, readyPath, nil), nil)
}

// Denied reports whether the node says that the caller is denied an action that has no resource. It
// reports false if the node does not say.
func (c *Client) Denied(ctx context.Context, action string) bool {
	denied, _ := c.CheckDenied(ctx, action)
	return denied
}

// CheckDenied is Denied for a caller that cannot continue without the answer.
func (c *Client) CheckDenied(ctx context.Context, action string) (bool, error) {
	out, err := c.Do(ctx, admin.CheckAccess, &admin.CheckAccessRequest{Checks: []admin.AccessCheck{{Action: action}}})
	return err == nil && len(out.Results) == 1 && out.Results[0].Decision == admin.DecisionDenied, err
}

// OperatorAccount asks the node for the operator account.
func (c *Client) OperatorAccount(ctx context.Context) (string, error) {
	s, err := c.Do(ctx, admin.GetStatus, nil)
	if err == nil && s.OperatorAccount == "" {
		err = errors.New("the node does not know the operator account yet")
	}
	if err != nil {
		return "", err
	}
	return s.OperatorAccount, nil
}

// Unseal submits an unseal share to a sealed node, or asks how many are missing. It works only over
// the admin socket.
func (c *Client) Unseal(ctx context.Context, in *admin.UnsealRequest) (*admin.UnsealResponse, error) {
	out, err := c.Do(ctx, admin.Unseal, in)
	if err == nil && out.Sets == nil { // a sealed node sends no request ID to recognize it by
		err = errors.New("the response is not from kmsd")
	}
	return out, err
}

// Authority returns the certificate of the API CA in PEM.
func (c *Client) Authority(ctx context.Context) (string, error) {
	out, err := c.Do(ctx, admin.GetAuthority, nil)
	return out.Certificate, err
}

// Fingerprint identifies a CA certificate, given as DER.
func Fingerprint(certificate []byte) string { return fmt.Sprintf("%x", sha256.Sum256(certificate)) }
