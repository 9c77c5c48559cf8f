package valuecmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// serveTokenAndSession stands in for GitHub and for STS.
func serveTokenAndSession(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		fmt.Fprint(w, `{"value":"the-jwt"}`)
		return
	}
	w.Header().Set("X-Amzn-Requestid", "1")
	w.Header().Set("Content-Type", "text/xml")
	fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey><SessionToken>session</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
}

// environmentInJob returns the variables that a program gets in a GitHub job, or the error.
func environmentInJob(t *testing.T, run Run, audience string) string {
	server := httptest.NewServer(http.HandlerFunc(serveTokenAndSession))
	defer server.Close()
	inherited := map[string]string{
		"KMSD_GITHUB_AUDIENCE": audience, "AWS_ROLE_ARN": "role", "AWS_ENDPOINT_URL": server.URL,
		"ACTIONS_ID_TOKEN_REQUEST_URL": server.URL, "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "bearer",
	}
	var environ []string
	for name, value := range inherited {
		environ = append(environ, name+"="+value)
	}
	cfg := aws.Config{HTTPClient: server.Client(), ConfigSources: []any{config.EnvConfig{}}}
	std := cli.NewStreams(cli.Process{
		Stderr:        io.Discard,
		Environ:       func() []string { return environ },
		Getenv:        func(name string) string { return inherited[name] },
		LoadAWSConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
	})
	client, err := run.Connect(t.Context(), std)
	if err != nil {
		t.Fatal(err)
	}
	env, _, err := run.environment(t.Context(), std, client, unixRules, nil)
	return fmt.Sprint(env, err)
}

func TestRunInAGitHubJob(t *testing.T) {
	t.Parallel()
	watching := supervisorFlags{Watch: new(minWatch)}
	for _, tt := range []struct {
		run                  Run
		audience, has, lacks string
	}{
		{Run{}, "kms", "AWS_ENDPOINT_URL", "ACTIONS_ID KMSD_GITHUB AWS_ROLE_ARN AWS_SESSION the-jwt"},
		{Run{}, "", "REQUEST_URL REQUEST_TOKEN", "AWS_SESSION"},
		{Run{KeepCredentials: true}, "kms", "AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=key AWS_SESSION_TOKEN=session REQUEST_TOKEN", "the-jwt"},
		{Run{KeepCredentials: true, supervisorFlags: watching}, "kms", "--watch", "AWS_SESSION"},
	} {
		got := environmentInJob(t, tt.run, tt.audience)
		for text := range strings.FieldsSeq(tt.has) {
			if !strings.Contains(got, text) {
				t.Errorf("%s is missing in %s", text, got)
			}
		}
		for text := range strings.FieldsSeq(tt.lacks) {
			if strings.Contains(got, text) {
				t.Errorf("%s is in %s", text, got)
			}
		}
	}
}

func TestRunNeedsValuesOrCredentials(t *testing.T) {
	t.Parallel()
	for _, keep := range []bool{false, true} {
		run := Run{Command: []string{"--", "true"}, KeepCredentials: keep, StopTimeout: minWatch}
		if err := run.Validate(); (err == nil) != keep {
			t.Errorf("--keep-credentials=%t: got %v", keep, err)
		}
		run.Watch = new(minWatch)
		if run.Validate() == nil {
			t.Error("--watch is accepted without values")
		}
	}
}
