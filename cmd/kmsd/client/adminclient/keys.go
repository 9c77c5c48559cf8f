package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// AgreeToResetKeyPolicy permits the operators to reset the policy of a key of the caller's account.
func (c *Client) AgreeToResetKeyPolicy(ctx context.Context, keyARN string) (*admin.AgreeToResetKeyPolicyResponse, error) {
	in, out := &admin.ResetKeyPolicyRequest{KeyARN: keyARN}, new(admin.AgreeToResetKeyPolicyResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/key-policy-resets/agreements", body: in, changes: true}, out)
}

// ResetKeyPolicy gives a key the default policy.
func (c *Client) ResetKeyPolicy(ctx context.Context, keyARN string) error {
	in := &admin.ResetKeyPolicyRequest{KeyARN: keyARN}
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/key-policy-resets", body: in, changes: true}, nil)
}

// RotateManagedKeys rotates all AWS managed keys of an account, and returns their number.
func (c *Client) RotateManagedKeys(ctx context.Context, accountID string) (rotated int, err error) {
	in := &admin.RotateManagedKeysRequest{AccountID: accountID}
	for {
		var out admin.RotateManagedKeysResponse
		err := c.do(ctx, call{method: http.MethodPost, path: "/v1/managed-key-rotations", body: in, changes: true}, &out)
		rotated += out.Rotated
		if err != nil || out.NextMarker == "" {
			return rotated, err
		}
		in.Marker = &out.NextMarker
	}
}

// MoveValues moves one page of a kind of values: secrets, parameters or kmip-objects. It is safe to repeat.
func (c *Client) MoveValues(ctx context.Context, kind string, in *admin.MoveValuesRequest) (*admin.MoveValuesResponse, error) {
	out := new(admin.MoveValuesResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/value-moves/", segment: kind, body: in, changes: true}, out)
}
