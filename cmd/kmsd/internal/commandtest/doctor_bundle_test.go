package commandtest

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/canary"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// misplaced is a secret that an operator has put where it does not belong. It is no valid name or address.
const misplaced = "Xq7+planted+Zk29+secret"

// wantCleanBundle runs kmsd doctor, and searches the bundle for secrets.
func (n *testNode) wantCleanBundle(secrets []canary.Canary, args ...string) string {
	n.t.Helper()
	file := filepath.Join(n.t.TempDir(), "bundle.json")
	n.examine(append(args, "--bundle", file)...)
	text, err := os.ReadFile(file)
	mustWork(n.t, err)
	for _, found := range canary.Search("the bundle", text, secrets...) {
		n.t.Errorf("%q: %s:\n%s", args, found, text)
	}
	return string(text)
}

func TestBundleOfRunningNodeHasNoSecrets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedMachine(t).newNode("# password: " + misplaced + "\nbackup: {dir: /nonexistent/" + misplaced + "}\n")
		n.init()
		n.serve()
		n.asRoot()
		n.env["KMSD_TOKEN"] = misplaced
		time.Sleep(time.Minute) // the status quotes the backup's error now
		sealKey, err := os.ReadFile(filepath.Join(n.dir, "seal.key"))
		mustWork(t, err)
		secrets := []canary.Canary{
			{Name: "a setting", Secret: []byte(misplaced)}, {Name: "the seal key", Secret: sealKey},
			{Name: "the credential", Secret: []byte(n.created.SecretAccessKey)}, {Name: "the identity", Secret: []byte(n.created.RecoveryIdentity)},
		}
		n.examine().want("warning backups .*has been failing since.*planted") // the search can find something
		text := n.wantCleanBundle(secrets)
		for _, want := range []string{n.created.ClusterID, n.clusterAddr, `"backup.dir": "(set)"`, `"drain": "100ms"`, "automatic backups are failing"} {
			if !strings.Contains(text, want) {
				t.Errorf("the bundle lacks %s:\n%s", want, text)
			}
		}
		identity := filepath.Join(n.dir, "recovery.txt")
		mustWork(t, os.WriteFile(identity, []byte(n.created.RecoveryIdentity), 0o600))
		n.wantCleanBundle(secrets, "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile, "--recovery-identity", identity)
		n.wantCleanBundle(secrets, "--endpoint", "https://operator:"+misplaced+"@"+n.api)
		n.wantCleanBundle(secrets, "--endpoint", "https://"+n.api+"/?token="+misplaced)
	})
}

// TestBundleHasNoTextOfSettings puts a secret into each setting that takes any text, one at a time.
func TestBundleHasNoTextOfSettings(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedMachine(t).newNode("")
		n.init()
		secrets := []canary.Canary{{Name: "a setting", Secret: []byte(misplaced)}}
		for _, s := range config.Settings() {
			isText := s.Type.Kind() == reflect.String || s.Type == reflect.TypeFor[[]string]()
			if isText && s.Tag.Get("enum") == "" {
				n.env[s.Env] = filepath.Join(n.dir, misplaced)
				n.wantCleanBundle(secrets)
				delete(n.env, s.Env)
			}
		}
		n.wantCleanBundle(secrets, "--seal=pkcs11:token=a;object=b?module-path=/nonexistent/m.so&pin-value="+misplaced)
		n.wantCleanBundle(secrets, "--traces-endpoint=https://collector.example.com/?key="+misplaced)
	})
}
