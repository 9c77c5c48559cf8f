package doctorcmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// examine runs the command against a server with canned responses, and returns what it prints.
func examine(t *testing.T, responses map[string]string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-amzn-RequestId", "1")
		body, ok := responses[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			body = `{"__type":"UnknownOperationException"}`
		}
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	var out strings.Builder
	std := cli.NewStreams(cli.Process{Stdout: &out, Stderr: &out, Getenv: func(string) string { return "example" }})
	if err := (&Doctor{Endpoint: []string{server.URL}}).Run(t.Context(), std, new(kong.Context)); err != nil {
		t.Errorf("%v:\n%s", err, &out)
	}
	return out.String()
}

func TestMixedReleases(t *testing.T) {
	t.Parallel()
	responses := map[string]string{
		"/v1/status": `{"nodeId":"a","release":"v2","ready":true,"otherReleases":[{"memberId":"b"}],"quorum":{"voters":3,"healthyVoters":3,"failureTolerance":1}}`,
		"/v1/members": `{"members":[{"memberId":"a","healthy":true},` +
			`{"memberId":"b","healthy":true,"release":"v1","warnings":["the disk\nok forged \u001b[2J"]}]}`,
	}
	want := func(texts ...string) {
		t.Helper()
		got := examine(t, responses)
		for _, text := range append(texts, "the members run different releases", "warning  node          b: kmsd status shows a warning: the disk", "NEW-PACKAGE") {
			if !strings.Contains(got, text) || strings.Contains(got, "\nok forged") || strings.Contains(got, "\x1b") {
				t.Errorf("want %q, and no forged line, in:\n%s", text, got)
			}
		}
	}
	want("skipped  cluster       the members ran no checks")
	responses["/v1/probe"] = `{"nodes":[{"memberId":"b","problem":"it did not answer"},` +
		`{"memberId":"a","results":[{"check":"later","level":"notice","text":"new"}]},` +
		`{"memberId":"c","results":[{"check":"later","level":"notice","text":"new"}]}]}`
	want("skipped  node          b: the node ran no checks: it did not answer", "notice   later         a, c: new\n\n")
}
