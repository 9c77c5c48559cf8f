//go:build slow

package kubernetes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const page = "docs/use/kubernetes-secrets.md"

// A site is a kmsd cluster, the plugin and a control plane, set up as the page says.
type site struct {
	*controlPlane
	kms        *realcluster.Cluster
	key        string
	plugin     *realcluster.Daemon
	configFlag string
}

func TestKubernetesSecrets(t *testing.T) {
	s := &site{controlPlane: newControlPlane(t)}
	s.restartAPIServer()
	s.kms = realcluster.Start(t, 3)
	realcluster.Until(t, "a secret without encryption", func() bool { return s.ready() && s.createSecret("old", "from-before") == nil })
	if !strings.Contains(s.stored("old"), "from-before") {
		t.Fatal("the test cannot see plaintext in etcd")
	}

	shell := s.kms.Shell()
	shell.Run(t, manual.Steps(manual.Section(t, page, "Create a key and a user")))
	s.key = s.describeKey("alias/kubernetes").arn
	s.kms.Kill(s.kms.Nodes[0])
	s.startPlugin(filepath.Join(shell.Dir, "kubernetes.env"))
	s.restartAPIServer(s.configFlag)
	realcluster.Until(t, "the API server to start while a kmsd node is dead", s.ready)

	manual.Shell{Dir: s.dir, Env: s.env}.Run(t, manual.Steps(manual.Section(t, page, "Encrypt the existing secrets")))
	s.wantEncrypted("old", "from-before")
	s.wantEncrypted("example", "correct-horse")

	s.checkRotation()
	s.checkDisabledKey()
	realcluster.WantNoPlaintext(t, filepath.Join(s.dir, "etcd"), "correct-horse")
}

type keyState struct{ arn, material string }

func (s *site) describeKey(key string) keyState {
	s.t.Helper()
	out, err := s.kms.KMS().DescribeKey(s.t.Context(), &kms.DescribeKeyInput{KeyId: &key})
	if err != nil {
		s.t.Fatal(err)
	}
	return keyState{*out.KeyMetadata.Arn, *out.KeyMetadata.CurrentKeyMaterialId}
}

// startPlugin runs the unit's command with the page's environment file.
func (s *site) startPlugin(accessKeyFile string) {
	t := s.t
	t.Helper()
	id, secret := realcluster.ReadAccessKey(t, accessKeyFile)
	socket := filepath.Join(s.dir, "run", "kms.sock")
	pairs := []string{"AKIAEXAMPLE", id, "SECRETEXAMPLE", secret, "/etc/kmsd/ca.pem", s.kms.CAFile, "/run/kmsd-k8s/kms.sock", socket}
	for i, endpoint := range s.kms.Endpoints() {
		pairs = append(pairs, fmt.Sprintf("https://kms%d.example.com:9400", i+1), endpoint)
	}
	local := strings.NewReplacer(pairs...)
	text := manual.Read(t, page)
	_, unit, _ := strings.Cut(manual.Read(t, "deploy/systemd/kmsd-k8s-plugin.service"), "\nExecStart=/usr/local/bin/kmsd ")
	command, _, _ := strings.Cut(unit, "\n")
	cmd := s.kms.Command("kmsd", command, "--socket", socket)
	cmd.Env = append(strings.Fields(local.Replace(manual.Block(t, text, "ini"))), "AWS_EC2_METADATA_DISABLED=true")
	s.plugin = realcluster.StartDaemon(t, cmd)
	realcluster.Until(t, "the plugin to listen", func() bool { return strings.Contains(s.plugin.Output(), "listening") })
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v, %v", info, err)
	}
	s.configFlag = "--encryption-provider-config=" + s.write("encryption.yaml", local.Replace(manual.Block(t, text, "yaml")))
}

func (s *site) wantEncrypted(name, password string) {
	s.t.Helper()
	if stored := s.stored(name); !strings.HasPrefix(stored, "k8s:enc:kms:v2:kmsd:") || strings.Contains(stored, password) {
		s.t.Errorf("etcd has the secret %s as %q", name, stored)
	}
	if got, err := s.readSecret(name); err != nil || got != password {
		s.t.Errorf("the secret %s is %q, %v", name, got, err)
	}
}

func (s *site) checkRotation() {
	t := s.t
	before := s.describeKey(s.key).material
	if _, err := s.kms.KMS().RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: &s.key}); err != nil {
		t.Fatal(err)
	}
	after := before
	realcluster.Until(t, "the rotation", func() bool {
		after = s.describeKey(s.key).material
		return after != before
	})
	count := 0
	realcluster.Until(t, "a secret under the new key material", func() bool {
		count++
		name := fmt.Sprint("new", count)
		return s.ready() && s.createSecret(name, "x") == nil && strings.Contains(s.stored(name), after)
	})
	if !strings.Contains(s.stored("example"), before) {
		t.Error("an older secret is not under the older key material")
	}
}

// checkDisabledKey follows the page's table.
func (s *site) checkDisabledKey() {
	t := s.t
	s.kms.SetEnabled(s.key, false)
	realcluster.Until(t, "/readyz to fail", func() bool { return !s.ready() })
	if sweep.Full() { // takes three minutes
		count := 0
		realcluster.Until(t, "writes to fail", func() bool {
			count++
			return s.createSecret(fmt.Sprint("late", count), "x") != nil
		})
	}
	s.wantEncrypted("example", "correct-horse")

	s.restartAPIServer(s.configFlag)
	realcluster.Until(t, "the API server to refuse a read", func() bool {
		out, err := s.readSecret("example")
		if err == nil {
			t.Fatalf("after a restart with a disabled key, the secret is %q", out)
		}
		return strings.Contains(out, "is disabled") || strings.Contains(out, "InternalError")
	})
	if err := s.createSecret("refused", "x"); err == nil || !strings.Contains(s.plugin.Output(), "is disabled") {
		t.Errorf("a write returned %v, and the plugin logged:\n%s", err, s.plugin.Output())
	}

	s.kms.SetEnabled(s.key, true)
	realcluster.Until(t, "the API server to recover", s.ready)
	s.wantEncrypted("example", "correct-horse") // under the material from before the rotation
}
