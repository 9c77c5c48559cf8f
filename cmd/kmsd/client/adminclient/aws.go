package adminclient

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// KeyARN returns the ARN of the key that an ID, alias or ARN names, by calling kms:DescribeKey. It needs
// an endpoint, because the admin socket serves only the admin API.
func (c *Client) KeyARN(ctx context.Context, keyID string) (string, error) {
	var out struct{ KeyMetadata struct{ Arn string } }
	err := c.callAWS(ctx, "kms:DescribeKey", kmsclient.Input{"KeyId": keyID}, &out)
	return out.KeyMetadata.Arn, err
}

// ChangeIAM calls an IAM action and discards its response. It needs an endpoint.
func (c *Client) ChangeIAM(ctx context.Context, action string, parameters map[string]string) error {
	in := kmsclient.Input{}
	for name, value := range parameters {
		in[name] = value
	}
	return c.callAWS(ctx, "iam:"+action, in, nil)
}

// CallIAM calls an IAM action, and decodes its whole XML response into out unless that is nil. It needs an endpoint.
func (c *Client) CallIAM(ctx context.Context, action string, in kmsclient.Input, out any) error {
	return c.callAWS(ctx, "iam:"+action, in, out)
}

func (c *Client) callAWS(ctx context.Context, action string, in kmsclient.Input, out any) error {
	r, err := kmsclient.Encode(action, in)
	if err != nil {
		return err
	}
	if r.Credentials, err = c.credentials(ctx, admin.Signed); err != nil {
		return err
	}
	return c.send(ctx, r, out)
}
