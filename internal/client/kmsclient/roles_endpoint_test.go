package kmsclient_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// hostRecorder is an HTTP client that sends nothing.
type hostRecorder struct{ host string }

func (h *hostRecorder) Do(r *http.Request) (*http.Response, error) {
	h.host = r.URL.Host
	return nil, errors.New("not sent")
}

func TestTokenGoesToTheGeneralEndpoint(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_PROFILE": "", "AWS_ACCESS_KEY_ID": "", "AWS_CA_BUNDLE": "",
		"AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/a", "AWS_WEB_IDENTITY_TOKEN_FILE": os.DevNull,
		"AWS_ENDPOINT_URL": "https://kms.invalid", "AWS_REGION": "us-east-1", "AWS_MAX_ATTEMPTS": "1",
	} {
		t.Setenv(name, value)
	}
	var sent hostRecorder
	c, err := kmsclient.New(t.Context(), kmsclient.Options{
		LoadConfig: func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
			return config.LoadDefaultConfig(ctx, append(options, config.WithHTTPClient(&sent))...)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Credentials(t.Context()); sent.host != "kms.invalid" {
		t.Errorf("the token went to %q: %v", sent.host, err)
	}
}
