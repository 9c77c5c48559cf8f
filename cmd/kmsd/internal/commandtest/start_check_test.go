package commandtest

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// startCheckTime is how long a running node takes to notice a changed file.
const startCheckTime = 12 * time.Second

// startWarning matches every warning about the next start.
var startWarning = regexp.MustCompile(`would not start|not open|would reject|no longer unseal|could not start`)

// wantStartWarning checks kmsd status after the node's next test.
func (n *testNode) wantStartWarning(text string) {
	n.t.Helper()
	time.Sleep(startCheckTime)
	if got := n.ask("status").out; !strings.Contains(got, text) {
		n.t.Errorf("the status lacks %q:\n%s", text, got)
	}
}

// wantColdStart checks that nothing warns about the next start, and that it succeeds.
func (n *testNode) wantColdStart() {
	n.t.Helper()
	time.Sleep(startCheckTime)
	if got := n.ask("status").out + n.examine().lines; startWarning.MatchString(got) {
		n.t.Errorf("a warning remains:\n%s", got)
	}
	n.wantSealFailing("0")
	n.restartServer()
}

func (n *testNode) restartServer() {
	n.t.Helper()
	n.stop()
	n.serve()
}

func (n *testNode) wantSealFailing(value string) {
	n.t.Helper()
	addr := regexp.MustCompile(` metrics=(\S+)`).FindSubmatch(n.out.Bytes())[1]
	resp, err := (&http.Client{Transport: n.transport()}).Get("http://" + string(addr) + "/metrics")
	mustWork(n.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	mustWork(n.t, err)
	if !strings.Contains(string(text), "\nkmsd_seal_failing "+value+"\n") {
		n.t.Errorf("kmsd_seal_failing is not %s", value)
	}
}

// setSeal replaces the seal in the configuration file.
func (n *testNode) setSeal(setting string) {
	text, err := os.ReadFile(n.config)
	mustWork(n.t, err)
	text = regexp.MustCompile(`(?m)^seal: .*$`).ReplaceAllLiteral(text, []byte("seal: "+setting))
	mustWork(n.t, os.WriteFile(n.config, text, 0o600))
}

// wantExit runs a command with the node's configuration, and checks its exit code and standard error.
func (n *testNode) wantExit(code int, says string, args ...string) {
	n.t.Helper()
	if got := n.run(append(args, "--config", n.config)...); got.code != code || !strings.Contains(got.err, says) {
		n.t.Fatalf("%q: got %d and %q, want %d and %q", args, got.code, got.err, code, says)
	}
}

// newNodeWithFiles returns a node whose settings name three certificates and an AWS profile.
func newNodeWithFiles(t *testing.T) *testNode {
	n := newSimulatedMachine(t).newNode("xks: {listen: '127.0.0.1:0'}\nkmip: {listen: '127.0.0.1:0'}\naudit: {bucket: 's3://bucket/trail?profile=trail'}\n")
	for _, name := range []string{"TLS", "XKS", "KMIP"} {
		dir := filepath.Join(n.dir, name)
		mustWork(t, os.Mkdir(dir, 0o700))
		_, n.env["KMSD_"+name+"_CERT"], n.env["KMSD_"+name+"_KEY"] = testkit.WriteServerCertificate(t, dir)
	}
	n.env["AWS_CONFIG_FILE"] = filepath.Join(n.dir, "aws.conf")
	profile := "[profile trail]\nregion = us-east-1\naws_access_key_id = test\naws_secret_access_key = test\n"
	mustWork(t, os.WriteFile(n.env["AWS_CONFIG_FILE"], []byte(profile), 0o600))
	return n
}

// TestStartCheckIsShared breaks one file under a running node. The status, doctor, config check and the
// start must agree, and the warning must end when the file is back.
func TestStartCheckIsShared(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	remove := func(n *testNode, path string) { mustWork(n.t, os.Remove(path)) }
	overwrite := func(n *testNode, path string) { mustWork(n.t, os.WriteFile(path, []byte(strings.Repeat("x", 32)), 0)) }
	otherCertificate := func(n *testNode, path string) {
		_, cert, _ := testkit.WriteServerCertificate(n.t, n.t.TempDir())
		mustWork(n.t, os.Rename(cert, path))
	}
	for name, tt := range map[string]struct {
		file        string
		damage      func(n *testNode, path string)
		says, gauge string
		code        int // of config check
	}{
		"API":      {"TLS/cert.pem", otherCertificate, "private key does not match", "0", cli.ExitUsage},
		"XKS":      {"XKS/cert.pem", otherCertificate, "--xks-cert", "0", cli.ExitUsage},
		"KMIP":     {"KMIP/cert.pem", otherCertificate, "--kmip-cert", "0", cli.ExitUsage},
		"profile":  {"aws.conf", remove, "opening the audit bucket", "0", cli.ExitFailed},
		"key file": {"seal.key", overwrite, "configure the key that it was sealed with", "1", cli.ExitFailed},
		"setting":  {"kmsd.yaml", func(n *testNode, _ string) { n.setSeal("file:/wrong.key") }, "/wrong.key", "1", cli.ExitFailed},
		"node key": {"data/tls/node.key", remove, "node.key", "0", cli.ExitFailed},
		"chmod":    {"data/tls/node.key", func(n *testNode, path string) { mustWork(n.t, os.Chmod(path, 0o644)) }, "only its owner", "0", cli.ExitFailed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newNodeWithFiles(t)
				n.init()
				n.serve()
				path := filepath.Join(n.dir, tt.file)
				intact, err := os.ReadFile(path)
				mustWork(t, err)
				tt.damage(n, path)
				n.wantStartWarning(tt.says)
				n.wantSealFailing(tt.gauge)
				n.examine().want(".*"+tt.says, "failed .*(would not|fail to) start")
				n.wantExit(tt.code, tt.says, "config", "check")
				mustWork(t, os.RemoveAll(path))
				mustWork(t, os.WriteFile(path, intact, 0o600))
				n.wantColdStart()

				n.stop()
				tt.damage(n, path)
				n.examine().want("failed .*" + tt.says)
				n.wantExit(cli.ExitFailed, tt.says, "server")
			})
		})
	}
}

func TestRunningNodeReportsEditedSettings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.setSeal("flie:/seal.key")
		n.wantStartWarning("the node would not start with these settings")
		n.setSeal("credential:other")
		n.wantStartWarning("the credential seal has changed since the node started")
		n.setSeal("file:" + filepath.Join(n.dir, "seal.key"))
		n.wantColdStart()
	})
}

func TestMissingListenAddressIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		good, err := os.ReadFile(n.config)
		mustWork(t, err)
		bad := strings.Replace(string(good), "metrics: {listen: '127.0.0.1", "metrics: {listen: '203.0.113.77", 1)
		mustWork(t, os.WriteFile(n.config, []byte(bad), 0o600))
		const says = "this host lacks the IP address of a listener"
		n.wantStartWarning(says)
		n.examine().want("warning ports .*" + says)
		n.wantExit(cli.ExitOK, "203.0.113.77", "config", "check")
		mustWork(t, os.WriteFile(n.config, good, 0o600))
		n.wantColdStart()
	})
}

func TestExpiredCertificateOnDiskIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, oldCert, oldKey := testkit.WriteServerCertificate(t, t.TempDir())
		time.Sleep(40 * 24 * time.Hour)
		n := newSimulatedNode(t)
		_, n.env["KMSD_TLS_CERT"], n.env["KMSD_TLS_KEY"] = testkit.WriteServerCertificate(t, n.dir)
		n.init()
		n.serve()
		mustWork(t, os.Rename(oldCert, n.env["KMSD_TLS_CERT"]))
		mustWork(t, os.Rename(oldKey, n.env["KMSD_TLS_KEY"]))
		const says = "clients would reject the API certificate"
		n.wantStartWarning(says)
		n.examine().want("failed certificates .*" + says)
		n.wantExit(cli.ExitOK, says, "config", "check")
		n.restartServer()
		testkit.WriteServerCertificate(t, n.dir)
		n.wantColdStart()
	})
}

func TestMissingVolumeNamesTheMount(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/proc/self/mountinfo"); err != nil {
		testhost.Lacks(t, "Linux")
	}
	newTestNode(t, "").wantExit(cli.ExitNotConfigured, "mount its volume instead: the directory is now on the mount /", "server")
	if got := unitSettings(t)["RequiresMountsFor"]; !strings.HasPrefix(got, "/var/lib/kmsd ") {
		t.Errorf("the unit waits for %q", got)
	}
	h := newMachine(t).newSetupHost()
	h.addSystemd()
	h.initAlone(h.fileSeal("--no-start", "--audit-dir", h.path("audit"))...)
	if got := h.read("units/kmsd.service.d/mounts.conf"); got != "[Unit]\nRequiresMountsFor=\""+h.data+`" "`+h.path("audit")+"\"\n" {
		t.Errorf("the drop-in is %q", got)
	}
}
