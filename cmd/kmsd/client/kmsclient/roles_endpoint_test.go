package kmsclient_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// hostRecorder is an HTTP client that sends nothing.
type hostRecorder struct{ host string }

func (h *hostRecorder) Do(r *http.Request) (*http.Response, error) {
	h.host = r.URL.Host
	return nil, errors.New("not sent")
}

// useToken sets the variables of a workload that signs in with a token.
func useToken(t *testing.T, endpoint string) {
	for name, value := range map[string]string{
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_PROFILE": "", "AWS_ACCESS_KEY_ID": "", "AWS_CA_BUNDLE": "",
		"AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/a", "AWS_WEB_IDENTITY_TOKEN_FILE": os.DevNull,
		"AWS_ENDPOINT_URL": endpoint, "AWS_REGION": "us-east-1", "AWS_MAX_ATTEMPTS": "1",
	} {
		t.Setenv(name, value)
	}
}

func TestTokenGoesToTheGeneralEndpoint(t *testing.T) {
	useToken(t, "https://kms.invalid")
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

func TestRefusedTokenPointsToTheRole(t *testing.T) {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
	}))
	defer sts.Close()
	useToken(t, sts.URL)
	c, err := kmsclient.New(t.Context(), kmsclient.Options{LoadConfig: config.LoadDefaultConfig})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.KeyARN(t.Context(), "alias/orders")
	if err == nil || !strings.Contains(err.Error(), "Check that the role exists") {
		t.Errorf("got %v, want advice about the role", err)
	}
}
