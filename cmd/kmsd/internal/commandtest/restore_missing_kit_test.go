package commandtest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A forkNode is a cluster of one node whose disk can be restored from an image.
type forkNode struct {
	*testNode
	identity string
	// caller signs the calls of the AWS APIs.
	caller archives.Credential
}

func runForkNode(t *testing.T, test func(*testing.T, *forkNode)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &forkNode{testNode: newSimulatedNode(t)}
		n.init()
		n.serve()
		n.asRoot()
		n.identity = testtext.WriteFile(t, n.created.RecoveryIdentity)
		n.caller = archives.Credential{AccessKeyID: n.created.AccessKeyID, SecretAccessKey: n.created.SecretAccessKey}
		test(t, n)
	})
}

// try calls an operation such as "kms CreateKey".
func (n *forkNode) try(operation, format string, args ...any) (ok bool, answer string) {
	n.t.Helper()
	time.Sleep(10 * time.Millisecond) // so that records have different times
	api, name, _ := strings.Cut(operation, " ")
	x := archives.Exchange{By: n.caller, Service: api, Region: testRegion, Operation: name, Body: fmt.Sprintf(format, args...)}
	status, answer, err := x.Ask(n.t.Context(), n.https(n.created.CAFile), "https://"+n.api, time.Now())
	if err != nil {
		n.t.Fatal(err)
	}
	return status == 200, answer
}

func (n *forkNode) call(operation, format string, args ...any) string {
	n.t.Helper()
	ok, answer := n.try(operation, format, args...)
	if !ok {
		n.t.Fatalf("%s: %s", operation, answer)
	}
	return answer
}

// firstValue returns the first text with a name in JSON or XML.
func firstValue(answer, name string) string {
	return regexp.MustCompile(`["<]` + name + `(?:": ?"|>)([^"<]+)`).FindStringSubmatch(answer)[1]
}

func (n *forkNode) newKey() string { return firstValue(n.call("kms CreateKey", "{}"), "Arn") }

func (n *forkNode) encrypt(key string) string {
	return firstValue(n.call("kms Encrypt", `{"KeyId":%q,"Plaintext":"eA=="}`, key), "CiphertextBlob")
}

// putSecret calls CreateSecret or PutSecretValue, and returns the secret's ARN.
func (n *forkNode) putSecret(operation, name, value string) string {
	return firstValue(n.call("secretsmanager "+operation, `{"Name":%q,"SecretId":%[1]q,"SecretString":%q,"ClientRequestToken":%q}`,
		name, value, service.NewUUID()), "ARN")
}

func (n *forkNode) destroySecret(name string) {
	n.call("secretsmanager DeleteSecret", `{"SecretId":%q,"ForceDeleteWithoutRecovery":true}`, name)
}

func (n *forkNode) hasSecret(name string) bool {
	ok, _ := n.try("secretsmanager GetSecretValue", `{"SecretId":%q}`, name)
	return ok
}

// expect runs a command, and checks its exit code and that it prints the texts.
func (n *forkNode) expect(code int, args []string, texts ...string) string {
	n.t.Helper()
	got := n.ask(args...)
	if got.code != code {
		n.t.Fatalf("%q: got exit code %d, want %d:\n%s%s", args, got.code, code, got.out, got.err)
	}
	for _, text := range texts {
		if !strings.Contains(got.out+got.err, text) {
			n.t.Errorf("%q lacks %q:\n%s%s", args, text, got.out, got.err)
		}
	}
	return got.out
}

func (n *forkNode) succeed(args ...string) string {
	n.t.Helper()
	return n.expect(cli.ExitOK, args)
}

// withKeys adds the recovery identity and the node's seal to a command.
func (n *forkNode) withKeys(args ...string) []string {
	return append(args, "--recovery-identity", n.identity, "--config", n.config)
}

func (n *forkNode) backup(name string) string {
	path := filepath.Join(n.dir, name+".backup")
	n.succeed("backup", "create", "-o", path)
	return path
}

func (n *forkNode) rotateRoot() {
	n.succeed("rotate-root")
	until(n.t, "the root key's rotation", func() bool { return !strings.Contains(n.ask("status", "--json").out, "rootKeyRotation") })
}

// image copies the node's directory. revert puts the copy in its place, and returns where the newer one is.
func (n *forkNode) image() (revert func() string) {
	image, newer := filepath.Join(n.dir, "image"), filepath.Join(n.dir, "newer")
	n.stop()
	n.copyData(image)
	n.serve()
	return func() string {
		n.stop()
		n.check(os.Rename(n.data, newer))
		n.check(os.Rename(image, n.data))
		n.serve()
		return newer
	}
}

func (n *forkNode) copyData(dir string) {
	n.check(os.CopyFS(dir, os.DirFS(n.data)))
	n.check(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		return os.Chmod(path, map[bool]fs.FileMode{true: 0o700, false: 0o600}[entry.IsDir()])
	}))
}

func (n *forkNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// digest returns a hash of the names and contents of all files below a path.
func (n *forkNode) digest(dir string) string {
	sum := sha256.New()
	n.check(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		fmt.Fprintf(sum, "%q %q", path, content)
		return err
	}))
	return string(sum.Sum(nil))
}

// wantVerdicts checks all items of a comparison, by name.
func (n *forkNode) wantVerdicts(source string, want map[string]string) {
	n.t.Helper()
	got := n.ask(n.withKeys("backup", "compare", source, "--json")...)
	var r struct {
		Items []struct{ Verdict, Type, Name, Of string }
	}
	if err := json.Unmarshal([]byte(got.out), &r); err != nil {
		n.t.Fatalf("%v: %+v", err, got)
	}
	verdicts := map[string]string{}
	for _, i := range r.Items {
		name := i.Name
		switch {
		case name == "of the cluster":
			name = i.Type
		case strings.HasSuffix(i.Type, "version"), i.Type == "key material":
			name = "part of " + i.Of
		}
		verdicts[name] = i.Verdict
	}
	if fmt.Sprint(verdicts) != fmt.Sprint(want) {
		n.t.Errorf("%s:\n got %v\nwant %v", source, verdicts, want)
	}
}
