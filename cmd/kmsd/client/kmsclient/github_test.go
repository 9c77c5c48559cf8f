package kmsclient_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// jobOptions returns the options of a GitHub job that can connect to nothing.
func jobOptions(changes map[string]string, cfg aws.Config) kmsclient.Options {
	env := map[string]string{
		"KMSD_GITHUB_AUDIENCE": "kms", "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/a", "AWS_ENDPOINT_URL": "https://kms.invalid",
		"ACTIONS_ID_TOKEN_REQUEST_URL": "http://127.0.0.1/hunter2", "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "hunter2",
	}
	maps.Copy(env, changes)
	return kmsclient.Options{
		Getenv:     func(name string) string { return env[name] },
		Dial:       func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no route") },
		LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
	}
}

// answerWith returns a connection that answers one request.
func answerWith(status int, body string) net.Conn {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		_, _ = server.Read(make([]byte, 4096))
		fmt.Fprintf(server, "HTTP/1.1 %d hunter2\r\nLocation: /elsewhere\r\n\r\n%s", status, body)
	}()
	return client
}

func TestGitHubFailuresNameTheCauseAndNoToken(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		variable, value string
		status          int
		want            string
		cause           kmsclient.Cause
		requests        int32
	}{
		{"KMSD_GITHUB_AUDIENCE", "", 0, "none were found", kmsclient.Misconfigured, 0},
		{"AWS_ROLE_ARN", "", 0, "needs AWS_ROLE_ARN", kmsclient.Misconfigured, 0},
		{"AWS_ENDPOINT_URL", "", 0, "never sent to AWS", kmsclient.Misconfigured, 0},
		{"AWS_ENDPOINT_URL_STS", "https://sts.amazonaws.com", 0, "never sent to AWS", kmsclient.Misconfigured, 0},
		{"ACTIONS_ID_TOKEN_REQUEST_TOKEN", "", 0, "id-token: write", kmsclient.Misconfigured, 0},
		{"ACTIONS_ID_TOKEN_REQUEST_URL", "http://runner.invalid/hunter2", 0, "not an https", kmsclient.Misconfigured, 0},
		{"ACTIONS_ID_TOKEN_REQUEST_URL", ":hunter2", 0, "not an https", kmsclient.Misconfigured, 0},
		{"", "", http.StatusForbidden, "status 403", kmsclient.Misconfigured, 1},
		{"", "", http.StatusFound, "status 302", kmsclient.Misconfigured, 1},
		{"", "", http.StatusBadGateway, "status 502", kmsclient.Unavailable, 3},
		{"", "", http.StatusOK, "malformed", kmsclient.Unavailable, 3},
		{"", "", 0, "no route", kmsclient.Unavailable, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sts hostRecorder
			var requests atomic.Int32
			o := jobOptions(map[string]string{tt.variable: tt.value}, aws.Config{HTTPClient: &sts, ConfigSources: []any{config.EnvConfig{}}})
			o.Dial = func(context.Context, string, string) (net.Conn, error) {
				requests.Add(1)
				if tt.status == 0 {
					return nil, errors.New("no route")
				}
				return answerWith(tt.status, `{"value": "hunter2`), nil
			}
			c, err := kmsclient.New(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			_, err = c.SessionVariables(t.Context())
			text := fmt.Sprint(err)
			if kmsclient.CauseOf(err) != tt.cause || !strings.Contains(text, tt.want) || strings.Contains(text, "hunter2") {
				t.Errorf("%+v: got %v", tt, err)
			}
			if requests.Load() != tt.requests || sts.host != "" {
				t.Errorf("%+v: got %d requests for a token, and a call to %q", tt, requests.Load(), sts.host)
			}
		})
	}
}

func TestGitHubComesAfterExplicitCredentials(t *testing.T) {
	t.Parallel()
	key := aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret"}
	for _, tt := range []struct {
		sources       []any
		profile, want string
	}{
		{[]any{config.SharedConfig{Credentials: key}}, "", "KMSD_GITHUB_AUDIENCE"},
		{[]any{config.SharedConfig{Credentials: key}}, "a", "profile a"},
		{[]any{config.EnvConfig{Credentials: key}}, "", "AWS_ACCESS_KEY_ID"},
		{[]any{config.EnvConfig{WebIdentityTokenFilePath: "token"}}, "", "AWS_WEB_IDENTITY_TOKEN_FILE"},
		{nil, "", ""}, // a fixed configuration
	} {
		o := jobOptions(nil, aws.Config{ConfigSources: tt.sources})
		o.Profile = tt.profile
		c, err := kmsclient.New(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Target().CredentialsFrom; got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
