//go:build softhsm

package integration_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const softHSM = "/usr/lib/softhsm/libsofthsm2.so"

func moduleTool(t *testing.T, env, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

var moduleProgram sync.Once

// softToken makes the token "node". It returns its directory, the file of its PIN, and the
// variable by which SoftHSM finds it.
func softToken(t *testing.T) (tokens, pin, env string) {
	t.Helper()
	moduleProgram.Do(func() {
		moduleTool(t, "CGO_ENABLED=0", "go", "build", "-o", filepath.Dir(binary), "../../cmd/kmsd-pkcs11")
	})
	dir := t.TempDir()
	tokens, config, pin := filepath.Join(dir, "tokens"), filepath.Join(dir, "softhsm2.conf"), filepath.Join(dir, "pin")
	must(t, "making a directory", 0, os.Mkdir(tokens, 0o700))
	must(t, "configuring SoftHSM", 0, os.WriteFile(config, []byte("directories.tokendir = "+tokens+"\n"), 0o600))
	must(t, "writing the PIN", 0, os.WriteFile(pin, []byte("123456\n"), 0o600))
	env = "SOFTHSM2_CONF=" + config
	moduleTool(t, env, "softhsm2-util", "--init-token", "--free", "--label", "node", "--pin", "123456", "--so-pin", "654321")
	return tokens, pin, env
}

// TestModuleSeal creates a node that is sealed with a key in an HSM, here SoftHSM. The node waits
// while the HSM is unavailable, and then unseals automatically.
func TestModuleSeal(t *testing.T) {
	t.Parallel()
	tokens, pin, soft := softToken(t)
	f := newDeployment(t)
	m := f.newMember()
	m.env = []string{"KMSD_SEAL=pkcs11:token=node;object=seal?module-path=" + softHSM + "&pin-source=file:" + pin, soft}
	f.readInit(m.run("init", "--json"))
	m.launch()
	m.awaitReady()
	must(t, "stopping the node", 0, m.Stop())

	must(t, "taking the module away", 0, os.Rename(tokens, tokens+".away"))
	m.launch()
	m.waitsForSeal(1, "the seal's service is unavailable")
	must(t, "bringing the module back", 0, os.Rename(tokens+".away", tokens))
	m.awaitReady()
}

// TestWrongPINSurvivesRestarts: checks and starts are processes of their own, and together they send
// a wrong PIN once. The shim counts the rejections.
func TestWrongPINSurvivesRestarts(t *testing.T) {
	t.Parallel()
	_, pin, soft := softToken(t)
	f := newDeployment(t)
	m := f.newMember()
	shim, rejected, stores := filepath.Join(m.dir, "shim.so"), filepath.Join(m.dir, "rejected"), filepath.Join(m.dir, "modules.yaml")
	moduleTool(t, soft, "gcc", "-shared", "-fPIC", `-DSOFTHSM="`+softHSM+`"`, "-o", shim, "../../crypto/seal/pkcs11/testdata/shim.c", "-ldl")
	query := "?module-path=" + shim + "&pin-source=file:" + pin
	must(t, "naming the module", 0, os.WriteFile(stores, []byte("cluster-payments234:\n  token: pkcs11:token=node"+query+
		"\n  account: '123456789012'\n  password: the-password\n"), 0o600))
	m.env = []string{"KMSD_SEAL=pkcs11:token=node;object=seal" + query, "KMSD_HSM_CLUSTERS=" + stores, "SHIM_REJECTED=" + rejected, soft}
	f.ok(m.run("config", "check"))
	f.readInit(m.run("init", "--json"))

	must(t, "writing a wrong PIN", 0, os.WriteFile(pin, []byte("654321\n"), 0o600))
	for _, want := range []string{"CKR_PIN_INCORRECT", "not be tried again"} {
		if r := m.run("config", "check"); r.code != 1 || !strings.Contains(r.stderr, want) || !strings.Contains(r.stderr, "cluster-payments234") {
			t.Errorf("config check: got %+v, want %q", r, want)
		}
		wantDoctorToFind(t, m, "failed +seal .*not be tried again")
		m.launch()
		m.waitsForSeal(1, "not be tried again")
		wantDoctorToFind(t, m, "failed +node +the node is running, but does not serve.*not be tried again")
		must(t, "stopping the node", 0, m.Stop())
	}
	if got, _ := os.ReadFile(rejected); len(got) != 1 {
		t.Errorf("the token has rejected %d PINs, want 1", len(got))
	}

	m.launch()
	must(t, "writing the right PIN", 0, os.WriteFile(pin, []byte("123456\n"), 0o600))
	m.awaitReady()
	f.ok(m.run("config", "check"))
	if notes, _ := filepath.Glob(filepath.Join(m.data, "seal", "pin-rejected.*")); len(notes) != 0 {
		t.Errorf("after a login there is still %q", notes)
	}
}

func wantDoctorToFind(t *testing.T, m *member, pattern string) {
	t.Helper()
	if r := m.run("doctor"); !regexp.MustCompile(pattern).MatchString(fmt.Sprintf("%+v", r)) {
		t.Errorf("doctor: got %+v, want %q", r, pattern)
	}
}

// TestModuleStore creates a key in an HSM through one node and uses it through another. Calls that
// need the HSM are retried, because they can time out on a busy machine.
func TestModuleStore(t *testing.T) {
	t.Parallel()
	_, pin, soft := softToken(t)
	f, ctx := newDeployment(t), t.Context()
	first, second := f.newMember(), f.newMember()
	f.readInit(first.run("init", "--json"))
	file := filepath.Join(f.dir, "modules.yaml")
	must(t, "naming the module", 0, os.WriteFile(file, []byte("cluster-payments234:\n  token: pkcs11:token=node?module-path="+softHSM+"&pin-source=file:"+pin+
		"\n  account: '"+f.root.AccountID+"'\n  password: the-password\n"), 0o600))
	for _, m := range f.members {
		if m == second {
			f.ok(m.run("join", "--token", f.token(), first.cluster))
		}
		m.env = append(m.env, soft, "KMSD_HSM_CLUSTERS="+file)
		m.launch()
		m.awaitReady()
	}
	a, b := f.kms(first), f.kms(second)
	store := succeeds(t, b.CreateCustomKeyStore, &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: new("s"), CloudHsmClusterId: new("cluster-payments234"), KeyStorePassword: new("a-wrong-one"), TrustAnchorCertificate: new("none"),
	}).CustomKeyStoreId
	connect := func() string {
		succeeds(t, b.ConnectCustomKeyStore, &kms.ConnectCustomKeyStoreInput{CustomKeyStoreId: store})
		failure := succeeds(t, b.DescribeCustomKeyStores, &kms.DescribeCustomKeyStoresInput{}).CustomKeyStores[0].ConnectionErrorCode
		if failure != "" {
			_, _ = b.DisconnectCustomKeyStore(ctx, &kms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: store}) // a repetition is refused
		}
		return string(failure)
	}
	if got := connect(); got != "INVALID_CREDENTIALS" {
		t.Errorf("a wrong password: got %q", got)
	}
	if slots := moduleTool(t, soft, "pkcs11-tool", "--module", softHSM, "--list-slots"); strings.Contains(slots, "PIN count low") {
		t.Errorf("the token has seen a wrong PIN:\n%s", slots)
	}
	succeeds(t, b.UpdateCustomKeyStore, &kms.UpdateCustomKeyStoreInput{CustomKeyStoreId: store, KeyStorePassword: new("the-password")})
	until(t, "a connection", func() bool { return connect() == "" })

	key := succeeds(t, a.CreateKey, &kms.CreateKeyInput{Origin: "AWS_CLOUDHSM", CustomKeyStoreId: store}).KeyMetadata.KeyId
	text := strings.Repeat("x", 4096)
	blob := &kms.DecryptInput{CiphertextBlob: succeeds(t, a.Encrypt, &kms.EncryptInput{KeyId: key, Plaintext: []byte(text)}).CiphertextBlob}
	if got := succeeds(t, b.Decrypt, blob).Plaintext; string(got) != text {
		t.Errorf("got %q", got)
	}
	moduleTool(t, soft, "pkcs11-tool", "--module", softHSM, "--token-label", "node", "--login", "--pin", "123456", "--delete-object", "--type", "secrkey", "--label", *key)
	if _, err := b.Decrypt(ctx, blob); code(err) != "KMSInvalidStateException" {
		t.Errorf("without the module's key: got %v", err)
	}
	must(t, "stopping a node", 0, second.Stop())
}

func succeeds[In, Out any](t *testing.T, call func(context.Context, *In, ...func(*kms.Options)) (*Out, error), in *In) (out *Out) {
	t.Helper()
	poll(t, pollInterval, "a call to succeed", func() bool {
		var err error
		if out, err = call(t.Context(), in); err != nil {
			t.Log(err)
		}
		return err == nil
	})
	return out
}
