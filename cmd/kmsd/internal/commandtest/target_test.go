package commandtest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestCommandsDeclareTheirReach(t *testing.T) {
	t.Parallel()
	callsNoAPI := slices.Concat(slices.Collect(maps.Values(withoutFaultRow))...)
	for _, leaf := range commandModel().Leaves(false) {
		command, declares := leaf.Target.Addr().Interface().(target.Command)
		if !declares {
			if HasFlag(leaf, "endpoint") || !slices.Contains(callsNoAPI, leaf.Path()) {
				t.Errorf("kmsd %s must implement target.Command", leaf.Path())
			}
			continue
		}
		scopes := []target.Reach{target.Account, target.Cluster, target.Node}
		if len(slices.DeleteFunc(scopes, func(s target.Reach) bool { return !command.Reach().Has(s) })) != 1 {
			t.Errorf("kmsd %s must reach exactly one of the account, the cluster and a node", leaf.Path())
		}
		if HasFlag(leaf, "data") && HasFlag(leaf, "yes") && !command.Reach().Has(target.Changes) {
			t.Errorf("kmsd %s asks for confirmation, so its reach needs target.Changes", leaf.Path())
		}
	}
}

// A refusingNetwork connects nothing. It notes the address, access key and Region of a request, and refuses it.
type refusingNetwork struct{ last string }

var (
	credentialScope = regexp.MustCompile(`Credential=(\w+)/\d+/([\w-]+)/`)
	regionInBody    = regexp.MustCompile(`"region":"([\w-]+)"`)
)

func (*refusingNetwork) Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

func (n *refusingNetwork) Dial(_ context.Context, address string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		request, err := http.ReadRequest(bufio.NewReader(server))
		if err != nil {
			return
		}
		body, _ := io.ReadAll(request.Body)
		n.last = strings.TrimSuffix(address, ".invalid:80")
		if scope := credentialScope.FindStringSubmatch(request.Header.Get("Authorization")); scope != nil {
			if named := regionInBody.FindSubmatch(body); named != nil {
				scope[2] = string(named[1])
			}
			n.last += " " + scope[1] + " " + scope[2]
		}
		fmt.Fprint(server, "HTTP/1.1 400 Bad Request\r\nx-amzn-RequestId: 1\r\nConnection: close\r\n\r\n"+`{"__type":"AccessDeniedException"}`)
	}()
	return client, nil
}

// runInSituation runs a command line, and returns its last call. The situation has variables, and these words:
// "login" and "default" create those profiles, "node" a local node, and "dev" only its socket.
func runInSituation(t *testing.T, situation, line string) (call string, got result) {
	profiles := "[profile p]\nendpoint_url=http://p.invalid\nregion=eu-p-1\naws_access_key_id=P\naws_secret_access_key=s\n"
	m, network := newMachine(t), new(refusingNetwork)
	m.host.Network = network
	var files []string
	for word := range strings.FieldsSeq(situation) {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "login":
			profiles += "[profile kmsd]\nendpoint_url=http://login.invalid\nregion=eu-login-1\naws_access_key_id=LOGIN\naws_secret_access_key=s\n"
		case "default":
			profiles += "[default]\nregion=eu-default-1\naws_access_key_id=DEFAULT\naws_secret_access_key=s\n"
		case "node":
			files = append(files, cmp.Or(m.env["KMSD_DATA"], "/var/lib/kmsd")+"/node.json")
		case "dev":
			files = append(files, localSocket)
		default:
			m.env[name] = value
		}
	}
	m.env["AWS_CONFIG_FILE"] = testtext.WriteBytes(t, []byte(profiles))
	var out, err testtext.Buffer
	p := m.process(&out, &err)
	p.Stat = func(path string) (os.FileInfo, error) {
		if slices.Contains(files, path) {
			return os.Lstat(".")
		}
		return nil, os.ErrNotExist
	}
	code := run(t.Context(), strings.Fields(line), p)
	synctest.Wait()
	return network.last, result{code, string(out.Bytes()), string(err.Bytes())}
}

const (
	localSocket  = "/var/lib/kmsd/admin.sock"
	awsVariable  = "default AWS_ENDPOINT_URL=http://aws.invalid"
	kmsdVariable = "default KMSD_ENDPOINT=http://kmsd.invalid"
)

// targetCases are the rules of the manual's "Finding the server". An empty call means that none is made.
var targetCases = []struct{ situation, lines, call string }{
	// The Region is the same in all commands.
	{"default", "whoami --endpoint http://a.invalid; key show k --endpoint http://a.invalid; key list --endpoint http://a.invalid", "a DEFAULT eu-default-1"},
	{kmsdVariable, "key move-values k; key reset-agreement k; explain u Decrypt k; kmip object list; secret list", "kmsd DEFAULT eu-default-1"},
	{"default node", "key list; key move-values k; explain u Decrypt k", localSocket + " DEFAULT eu-default-1"},
	{kmsdVariable + " AWS_REGION=eu-env-1", "whoami; key list; key move-values k; explain u Decrypt k", "kmsd DEFAULT eu-env-1"},
	{kmsdVariable + " AWS_REGION=eu-env-1", "whoami --region us-east-1; key list --region us-east-1", "kmsd DEFAULT us-east-1"},

	// Without a node, reads and the account's own changes follow the AWS configuration or the login.
	{"login", "whoami; key list; key move-values k; kmip client list; console", "login LOGIN eu-login-1"},
	{"login", "status; members; usage; config get; token list", "login LOGIN us-east-1"},
	{awsVariable, "status; members; usage; config get", "aws DEFAULT us-east-1"},
	{awsVariable, "whoami --endpoint=; key show k --endpoint=", "aws DEFAULT eu-default-1"},

	// Other changes never do.
	{"login", "leave --yes; rotate-root; root-credential reset --yes; audit verify --members", localSocket},
	{"login", "token create; config set throttle=off; sso remove --yes", ""},
	{awsVariable, "token create; config set throttle=off; key rotate-managed", localSocket + " DEFAULT us-east-1"},
	{"AWS_PROFILE=p node", "leave --yes; rotate-root", localSocket},
	{kmsdVariable, "token create; rotate-root; leave --yes; status", "kmsd DEFAULT us-east-1"},

	// A local node comes first, unless the command needs credentials that only the login has.
	{"login node", "status; members; usage; ca", localSocket},
	{"login node", "config get; token list", "login LOGIN us-east-1"},
	{awsVariable + " node", "config get", localSocket + " DEFAULT us-east-1"},
	{awsVariable + " node", "whoami; kmip client list", "aws DEFAULT eu-default-1"},
	{"login dev", "status; members; ca; kmip ca; sso show", localSocket},
	{"login dev", "usage", "login LOGIN us-east-1"},
	{"dev", "status --profile p", "p P us-east-1"},

	// A typed flag is followed or refused.
	{kmsdVariable, "status --data /d; members --data /d; usage --data /d; audit verify /a --members --data /d", "/d/admin.sock"},
	{kmsdVariable, "leave --yes --data /d; token create --data /d; key move-values k --data /d", ""},
	{kmsdVariable, "audit search --data /d; audit search --audit-dir /a", ""},
	{kmsdVariable, "unfence --yes --data /d", "/d/admin.sock"},
	{kmsdVariable + " KMSD_DATA=/d", "status; token create", "kmsd DEFAULT us-east-1"},
	{"node", "status --profile p; rotate-root --profile p --data /var/lib/kmsd", localSocket},
	{"node", "token create --profile p", localSocket + " P us-east-1"},
}

func TestCommandsChooseTheirTarget(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, c := range targetCases {
			for line := range strings.SplitSeq(c.lines, "; ") {
				if call, got := runInSituation(t, c.situation, line); call != c.call {
					t.Errorf("%s, with %s: called %q, want %q: %s", line, c.situation, call, c.call, got.err)
				}
			}
		}
	})
}

func TestUnusedTargetsAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const endpoint = " --endpoint http://a.invalid"
		dir := t.TempDir()
		for line, flag := range map[string]string{
			"audit verify --data " + dir + endpoint:                     "--endpoint",
			"audit verify " + dir + endpoint:                            "--endpoint",
			"audit search --audit-dir " + dir + endpoint:                "--endpoint",
			"policy review --backup b --recovery-identity i" + endpoint: "--endpoint",
			"audit verify --profile p":                                  "--profile",
			"rotate-root --profile p":                                   "--profile",
			"restore b --recovery-identity i --yes --profile p":         "--profile",
			"leave --yes --data " + dir + endpoint:                      "--data",
			"leave --yes --profile p":                                   "--profile",
		} {
			if call, got := runInSituation(t, "default KMSD_DATA="+dir+" node", line); call != "" || got.code != cli.ExitUsage || !strings.Contains(got.err, flag) {
				t.Errorf("%s: called %q, and got %+v", line, call, got)
			}
		}
		if _, got := runInSituation(t, kmsdVariable, "audit verify --profile p --json "+dir); got.code == cli.ExitUsage {
			t.Errorf("harmless flags are refused: %+v", got)
		}
	})
}

func TestWhoamiShowsWhatAdminCommandsCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for situation, want := range map[string][3]string{
			"login":                       {"http://login.invalid", "", localSocket},
			"login node":                  {localSocket, "http://login.invalid", localSocket},
			awsVariable + " KMSD_DATA=/d": {"/d/admin.sock", "", "/d/admin.sock"},
			kmsdVariable + " node":        {"http://kmsd.invalid", "", "http://kmsd.invalid"},
		} {
			_, got := runInSituation(t, situation, "whoami --json")
			var shown struct{ AdminReads, AdminSignedReads, AdminChanges struct{ Value string } }
			mustWork(t, json.Unmarshal([]byte(got.out), &shown))
			if [3]string{shown.AdminReads.Value, shown.AdminSignedReads.Value, shown.AdminChanges.Value} != want {
				t.Errorf("%s: got %+v, want %q", situation, shown, want)
			}
		}
	})
}
