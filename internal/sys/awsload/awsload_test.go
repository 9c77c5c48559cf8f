package awsload

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	_ "github.com/kmsd/kmsd/test/kit/testhost"
)

const (
	role = "role_arn=arn:aws:iam::123456789012:role/seal\n"
	key  = "aws_access_key_id=key\naws_secret_access_key=s\n"
)

// useProfile makes the text the profile "p".
func useProfile(t *testing.T, text string) {
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[profile p]\nregion=us-east-1\n"+text))
	t.Setenv("AWS_ENDPOINT_URL_STS", "https://sts.invalid")
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// A silentServer answers no request. It replaces the network.
type silentServer struct{ requests []*http.Request }

func (s *silentServer) Do(r *http.Request) (*http.Response, error) {
	s.requests = append(s.requests, r)
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestUnansweredLookupEnds(t *testing.T) {
	for name, profile := range map[string]string{
		"a role":           role + "source_profile=p\n" + key,
		"a chain of roles": role + "source_profile=q\n[profile q]\n" + role + "source_profile=q\n" + key,
		"a web identity":   role + "web_identity_token_file=" + writeFile(t, "token"),
		"a container":      "",
	} {
		t.Run(name, func(t *testing.T) {
			useProfile(t, profile)
			t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "https://sts.invalid")
			synctest.Test(t, wantTwoLookupsToTimeOut)
		})
	}
}

func wantTwoLookupsToTimeOut(t *testing.T) {
	var server silentServer
	forContainers := config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = &server })
	cfg, err := Config(t.Context(), config.LoadDefaultConfig, "p", config.WithHTTPClient(&server), forContainers)
	if err != nil {
		t.Fatal(err)
	}
	for want := 1; want <= 2; want++ {
		began := time.Now()
		_, err := cfg.Credentials.Retrieve(t.Context())
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != 15*time.Second || len(server.requests) != want {
			t.Fatalf("lookup %d ended after %v and %d requests: %v", want, time.Since(began), len(server.requests), err)
		}
	}
	if host := server.requests[0].URL.Host; host != "sts.invalid" {
		t.Errorf("the request went to %s", host)
	}
}

// A timeout of zero has always expired, so the program runs only if it is not subject to it.
func TestCredentialProcessKeepsItsTime(t *testing.T) {
	program := writeFile(t, `echo '{"Version":1,"AccessKeyId":"program","SecretAccessKey":"s"}'`)
	useProfile(t, role+"source_profile=q\n[profile q]\ncredential_process=sh "+program)
	var server silentServer
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithSharedConfigProfile("p"), config.WithHTTPClient(&server), withTimeout(0))
	if err != nil {
		t.Fatal(err)
	}
	_, err = cfg.Credentials.Retrieve(t.Context())
	if len(server.requests) != 1 || !strings.Contains(server.requests[0].Header.Get("Authorization"), "Credential=program/") {
		t.Errorf("STS got %d requests, and none with the program's key: %v", len(server.requests), err)
	}
}

func TestOtherRequestsKeepTheirTime(t *testing.T) {
	useProfile(t, key)
	synctest.Test(t, func(t *testing.T) {
		slow := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			time.Sleep(time.Minute)
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, r.Context().Err()
		})
		cfg, err := Config(t.Context(), config.LoadDefaultConfig, "p", config.WithHTTPClient(slow))
		if err == nil {
			_, err = kms.NewFromConfig(cfg).ListKeys(t.Context(), nil)
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// The manual says that only AWS_ENDPOINT_URL_STS moves the call.
func TestGeneralEndpointsDoNotApplyToRoles(t *testing.T) {
	useProfile(t, role+"source_profile=p\nendpoint_url=https://profile.invalid\n"+key)
	os.Unsetenv("AWS_ENDPOINT_URL_STS") // useProfile restores it
	t.Setenv("AWS_ENDPOINT_URL", "https://general.invalid")
	synctest.Test(t, func(t *testing.T) {
		var server silentServer
		cfg, err := Config(t.Context(), config.LoadDefaultConfig, "p", config.WithHTTPClient(&server))
		if err != nil {
			t.Fatal(err)
		}
		_, err = cfg.Credentials.Retrieve(t.Context())
		if len(server.requests) != 1 || strings.HasSuffix(server.requests[0].URL.Host, ".invalid") {
			t.Errorf("got %v, %v", server.requests, err)
		}
	})
}
