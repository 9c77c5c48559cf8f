package accesscmd

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const testAccount = "111122223333"

// replies maps operations and routes to a body in JSON or XML, or to an error code.
type replies map[string]string

// A scriptedSession gets fixed replies, without a network. Any other call fails the test.
type scriptedSession struct {
	*session
	t       *testing.T
	replies replies
	calls   []string
	notes   strings.Builder
}

func newScriptedSession(t *testing.T, r replies) *scriptedSession {
	t.Helper()
	s := &scriptedSession{t: t, replies: r}
	cfg := aws.Config{Region: "eu-west-1", Credentials: credentials.NewStaticCredentialsProvider("id", "secret", ""), HTTPClient: s}
	client, err := kmsclient.New(t.Context(), kmsclient.Options{
		Endpoints:  []string{"https://kms.test:8443"},
		Getenv:     func(string) string { return "" },
		LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	s.session = &session{Client: client, family: apps, std: &cli.Streams{Err: &s.notes}, account: testAccount}
	return s
}

// Do answers a request of the session's client.
func (s *scriptedSession) Do(r *http.Request) (*http.Response, error) {
	operation := r.URL.Path
	failure := `{"__type": %q, "message": %[1]q}`
	if action := r.FormValue("Action"); action != "" {
		operation = action
		failure = `<ErrorResponse><Error><Code>%s</Code><Message>%[1]s</Message></Error></ErrorResponse>`
	} else if target := r.Header.Get("X-Amz-Target"); target != "" {
		operation = path.Ext(target)[1:]
	}
	s.calls = append(s.calls, operation)
	reply, ok := s.replies[operation]
	if !ok {
		s.t.Errorf("unexpected call of %s", operation)
		reply = "ValidationException"
	}
	w := httptest.NewRecorder()
	w.Header().Set("X-Amzn-Requestid", "1")
	switch reply[0] {
	case '{':
		fmt.Fprint(w, reply)
	case '<':
		fmt.Fprintf(w, "<%sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", operation, reply)
	default:
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, failure, reply)
	}
	return w.Result(), nil
}

// wantRefusal checks that an error contains a text, or that there is none if the text is empty.
func wantRefusal(t *testing.T, input any, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%+v: got the error %v, want %q", input, err, text)
	}
}
