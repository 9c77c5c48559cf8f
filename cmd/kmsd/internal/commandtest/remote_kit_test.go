package commandtest

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A servedNode is a simulated node that commands reach through AWS's variables, as its root user.
type servedNode struct{ *testNode }

func newServedNode(t *testing.T, flags ...string) *servedNode {
	n := newSimulatedNode(t)
	n.init()
	n.serve(flags...)
	n.asRoot()
	n.env["AWS_ENDPOINT_URL"], n.env["AWS_CA_BUNDLE"], n.env["AWS_REGION"] = "https://"+n.api, n.created.CAFile, testRegion
	return &servedNode{n}
}

// api returns a client with the current variables.
func (n *servedNode) api() *kmsclient.Client {
	n.t.Helper()
	var remote target.KmsdOnly
	remote.CABundle = n.env["AWS_CA_BUNDLE"]
	client, err := remote.Connect(n.t.Context(), cli.NewStreams(n.process(io.Discard, io.Discard)))
	if err != nil {
		n.t.Fatal(err)
	}
	return client
}

// want runs a command and checks its exit code, and its output and error against patterns.
func (n *servedNode) want(code int, out, err string, args ...string) result {
	n.t.Helper()
	got := n.run(args...)
	if got.code != code || !regexp.MustCompile("^(?:"+out+")$").MatchString(got.out) || !regexp.MustCompile("^(?:"+err+")$").MatchString(got.err) {
		n.t.Errorf("%q: got %+v, want exit code %d, output %q and error %q", args, got, code, out, err)
	}
	return got
}

func (m *machine) runWithInput(input string, args ...string) result {
	var out, err testtext.Buffer
	p := m.process(&out, &err)
	p.Stdin = strings.NewReader(input)
	code := run(m.t.Context(), args, p)
	return result{code, string(out.Bytes()), string(err.Bytes())}
}
