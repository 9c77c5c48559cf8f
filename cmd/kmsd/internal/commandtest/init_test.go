package commandtest

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A testNode is the environment of a node: its configuration file and the paths that it names.
type testNode struct {
	*machine
	dir, data, config string
	created           nodecmd.InitResult
	out               *testtext.Buffer // the server's output
	stop              func() int       // stops the server and returns its exit code
	api               string           // address
	clusterAddr       string
}

// newTestNode configures a node on real sockets.
func newTestNode(t *testing.T, more string) *testNode { return newMachine(t).newNode(more) }

// newSimulatedNode configures a node in a synctest bubble.
func newSimulatedNode(t *testing.T) *testNode { return newSimulatedMachine(t).newNode("") }

// newNode writes a configuration that ends with more. The node chooses its ports, except for the
// cluster port. The seal's key file is next to the data directory, in the same temporary directory.
func (m *machine) newNode(more string) *testNode {
	t := m.t
	t.Helper()
	n := &testNode{machine: m, dir: testhost.ScratchDir(t), clusterAddr: m.freeAddr()}
	n.data, n.config = filepath.Join(n.dir, "data"), filepath.Join(n.dir, "kmsd.yaml")
	text := "data: " + n.data + "\nseal: file:" + filepath.Join(n.dir, "seal.key") + "\nseal-on-same-disk: true\ndrain: 100ms\n" +
		"cluster: {listen: '" + n.clusterAddr + "'}\n" +
		"api: {listen: '127.0.0.1:0', advertise: 'localhost:9400'}\nmetrics: {listen: '127.0.0.1:0'}\n" + more
	if err := os.WriteFile(n.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return n
}

// init creates a cluster and saves the command's output.
func (n *testNode) init(args ...string) {
	n.t.Helper()
	got := n.run(append([]string{"init", "--json", "--config", n.config}, args...)...)
	if warns := slices.Contains(args, "--from-backup"); got.code != cli.ExitOK || warns != (got.err != "") {
		n.t.Fatalf("init: %+v", got)
	}
	if err := json.Unmarshal([]byte(got.out), &n.created); err != nil {
		n.t.Fatal(err)
	}
}

// wantInit matches the human-readable output of init. The groups capture the values that differ
// between clusters.
const wantInit = `Created cluster UUID. DATA is the data directory of its first node, UUID.

Save these credentials now. They are shown only once.

  operator account    ([1-9][0-9]{11})
  access key id       (AKIA[A-Z2-7]{16})
  secret access key   ([A-Za-z0-9+/]{40})
  recovery identity   (AGE-SECRET-KEY-PQ-1[A-Z0-9]{58})

The access key belongs to the operator account's root user. The recovery identity restores the cluster
if every seal is lost. Store it offline: anyone who has it and a backup can read every key.

The key file of this node's seal is DIR/seal.key; without it the node does not start.
The API CA, for AWS_CA_BUNDLE, is DATA/api-ca.pem.

Start the node with kmsd server. To add a node, create a token with kmsd token create,
run kmsd join --token TOKEN ADDRESS on the new host, and start kmsd server there.
`

func TestInitPrintsText(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	got := runCLI(t, "init", "--config", n.config, "--cluster-advertise=127.0.0.1:9")
	pattern := strings.NewReplacer(".", `\.`, "UUID", "[0-9a-f-]{36}", "DATA", n.data, "DIR", n.dir, "ADDRESS", "127.0.0.1:9").Replace(wantInit)
	if got.code != cli.ExitOK || got.err != "" || !regexp.MustCompile("^"+pattern+"$").MatchString(got.out) {
		t.Errorf("got %+v, want\n%s", got, pattern)
	}
	for _, path := range []string{n.data, filepath.Join(n.dir, "seal.key")} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: mode %v, %v: others have permissions", path, info.Mode(), err)
		}
	}
}

func TestInitPrintsJSON(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init("--account", "000123456789")
	f := n.created
	if f.Account != "000123456789" || !regexp.MustCompile(`^AKIA[A-Z2-7]{16}$`).MatchString(f.AccessKeyID) || len(f.SecretAccessKey) != 40 || f.CAFile != filepath.Join(n.data, "api-ca.pem") {
		t.Errorf("got %+v", f)
	}
	identity, err := age.ParseHybridIdentity(f.RecoveryIdentity)
	if err != nil || identity.Recipient().String() != f.RecoveryRecipient {
		t.Errorf("the recovery key pair is invalid: %v", err)
	}
	text, err := os.ReadFile(f.CAFile)
	if err != nil {
		t.Fatal(err)
	}
	block, rest := pem.Decode(text)
	if block == nil || len(rest) > 0 {
		t.Fatalf("the API CA is %q", text)
	}
	if ca, err := x509.ParseCertificate(block.Bytes); err != nil || !ca.IsCA {
		t.Errorf("the API CA is invalid: %v", err)
	}
}

// TestInitIsForEmptyDirectories checks that a second init changes nothing, and that a refused init
// leaves no key file behind.
func TestInitIsForEmptyDirectories(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	n.init()
	before, err := os.ReadFile(filepath.Join(n.data, "node.json"))
	if err != nil {
		t.Fatal(err)
	}
	got := runCLI(t, "init", "--config", n.config)
	if got.code != cli.ExitFailed || got.out != "" || !strings.Contains(got.err, "is not empty") {
		t.Errorf("a second init: %+v", got)
	}
	if after, err := os.ReadFile(filepath.Join(n.data, "node.json")); err != nil || string(after) != string(before) {
		t.Errorf("node.json became %s, %v", after, err)
	}
	other := newTestNode(t, "")
	mustWork(t, os.MkdirAll(filepath.Join(other.data, "photos"), 0o700))
	if got := runCLI(t, "init", "--config", other.config); got.code != cli.ExitFailed || !strings.Contains(got.err, "is not empty") {
		t.Errorf("a directory with something in it: %+v", got)
	}
	if _, err := os.Stat(filepath.Join(other.dir, "seal.key")); !os.IsNotExist(err) {
		t.Errorf("a seal was left behind: %v", err)
	}
}

// A fullDisk is a writer that always fails, like a full disk.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

// TestInitFailsIfCredentialsCannotBePrinted checks that a node cannot start if its credentials could not be
// printed.
func TestInitFailsIfCredentialsCannotBePrinted(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"init"}, {"init", "--json"}} {
		n := newTestNode(t, "")
		var stderr testtext.Buffer
		code := run(t.Context(), append(args, "--config", n.config), n.process(fullDisk{}, &stderr))
		if text := string(stderr.Bytes()); code != cli.ExitFailed || !strings.Contains(text, "Remove "+n.data+" and run kmsd init again") {
			t.Errorf("%q: code %d, %s", args, code, text)
		}
		got := runCLI(t, "server", "--config", n.config)
		if got.code != cli.ExitNotConfigured || !strings.Contains(got.err, "remove the directory and run kmsd init again") {
			t.Errorf("a server after that: %+v", got)
		}
	}
}

func TestInitRefuses(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	for _, tt := range []struct {
		args, want string
		code       int
	}{
		{"--account=1234", "--account must be 12 digits", cli.ExitUsage},
		{"--drain=1h", "--drain must be between 0s and 5m", cli.ExitUsage},
		{"--seal-on-same-disk=false", "--seal: the key file is on the data directory's file system", cli.ExitFailed},
		{"--seal=file:/nonexistent/seal.key --data=/proc/nonexistent", "/nonexistent", cli.ExitFailed},
		{"surplus", "unexpected argument surplus", cli.ExitUsage},
	} {
		got := runCLI(t, append([]string{"init", "--config", n.config}, strings.Fields(tt.args)...)...)
		if got.code != tt.code || got.out != "" || !strings.Contains(got.err, tt.want) {
			t.Errorf("%s: got %+v, want exit code %d and %q", tt.args, got, tt.code, tt.want)
		}
	}
	if _, err := os.Stat(n.data); !os.IsNotExist(err) {
		t.Errorf("the data directory was made: %v", err)
	}
}
