package kmsclient_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// TestFindCredentials uses temporary files. The metadata endpoints point to a test server, which
// must receive no request.
func TestFindCredentials(t *testing.T) {
	metadata := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("a metadata service was asked for %s", r.URL)
	}))
	defer metadata.Close()
	dir := t.TempDir()
	settings, secrets := filepath.Join(dir, "config"), filepath.Join(dir, "credentials")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(secrets, "[ana]\naws_access_key_id = AKIAANA\naws_secret_access_key = one\n[empty]\n")
	write(settings, "[profile bo]\naws_access_key_id = AKIABO\naws_secret_access_key = two\naws_session_token = three\n"+
		"[profile program]\ncredential_process = echo '{\"Version\": 1, \"AccessKeyId\": \"AKIAPROGRAM\", \"SecretAccessKey\": \"four\"}'\n"+
		"[profile broken]\ncredential_process = echo hunter2\n"+
		"[profile machine]\nrole_arn = arn:aws:iam::123456789012:role/a\ncredential_source = Ec2InstanceMetadata\n"+
		"[profile behind]\nrole_arn = arn:aws:iam::123456789012:role/a\nsource_profile = machine\n")
	for name, value := range map[string]string{
		"AWS_CONFIG_FILE": settings, "AWS_SHARED_CREDENTIALS_FILE": secrets, "AWS_PROFILE": "", "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
		"AWS_SESSION_TOKEN": "", "AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.URL,
		"AWS_CONTAINER_CREDENTIALS_FULL_URI": metadata.URL, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "",
		"AWS_ENDPOINT_URL": metadata.URL,
	} {
		t.Setenv(name, value)
	}
	find := func() (aws.Credentials, error) {
		c, err := kmsclient.New(t.Context(), kmsclient.Options{NoAWS: true, LoadConfig: config.LoadDefaultConfig})
		if err != nil {
			return aws.Credentials{}, err
		}
		found, err := c.Credentials(t.Context())
		found.Source = ""
		return found, err
	}
	for profile, want := range map[string]aws.Credentials{
		"ana":     {AccessKeyID: "AKIAANA", SecretAccessKey: "one"},
		"bo":      {AccessKeyID: "AKIABO", SecretAccessKey: "two", SessionToken: "three"},
		"program": {AccessKeyID: "AKIAPROGRAM", SecretAccessKey: "four"},
	} {
		t.Setenv("AWS_PROFILE", profile)
		if got, err := find(); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", profile, got, err)
		}
	}
	for _, profile := range []string{"", "empty", "machine", "behind"} {
		t.Setenv("AWS_PROFILE", profile)
		_, err := find()
		if !errors.Is(err, kmsclient.ErrNoCredentials) || !strings.Contains(err.Error(), settings) || !strings.Contains(err.Error(), secrets) {
			t.Errorf("%q: got %v, want where was looked", profile, err)
		}
	}
	t.Setenv("AWS_PROFILE", "broken")
	if _, err := find(); err == nil || !strings.Contains(err.Error(), "credential_process") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
	t.Setenv("AWS_PROFILE", "absent")
	if _, err := find(); err == nil || !strings.Contains(err.Error(), "absent") {
		t.Errorf("got %v", err)
	}
}
