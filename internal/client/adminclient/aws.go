package adminclient

import (
	"context"
	"net/http"
	"net/url"
)

// KeyARN returns the ARN of the key that an ID, alias or ARN names, by calling kms:DescribeKey. It needs
// an endpoint, because the admin socket serves only the admin API.
func (c *Client) KeyARN(ctx context.Context, keyID string) (string, error) {
	var out struct{ KeyMetadata struct{ Arn string } }
	k := call{method: http.MethodPost, path: "/", service: "kms", target: "TrentService.DescribeKey", body: map[string]string{"KeyId": keyID}}
	err := c.do(ctx, k, &out)
	return out.KeyMetadata.Arn, err
}

// ChangeIAM calls an IAM action and discards its response. It needs an endpoint.
func (c *Client) ChangeIAM(ctx context.Context, action string, parameters map[string]string) error {
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for name, value := range parameters {
		form.Set(name, value)
	}
	return c.do(ctx, call{method: http.MethodPost, path: "/", service: "iam", form: form, changes: true}, nil)
}
