package commandtest

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestKMIPObjectsAreListedBackedUpAndRestored(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backups := t.TempDir()
		n := startKMIPNode(t, "--backup-dir", backups, "--backup-within=1m")
		identity := n.writeFile([]byte(n.created.RecoveryIdentity), n.dir, "identity")
		wantOutput := func(got result, pattern string) {
			t.Helper()
			if !regexp.MustCompile(pattern).MatchString(got.out) {
				t.Errorf("got %+v, want output like %s", got, pattern)
			}
		}
		dir, _ := n.createClient("gateway", "--product=ceph-rgw")
		time.Sleep(70 * time.Second) // only the object can cause the next backup
		const name = "in voices&\x1b[2J"
		id := strings.TrimSpace(n.must("kmip", "object", "create", name, "--client=gateway").out)
		time.Sleep(70 * time.Second)
		files, _ := filepath.Glob(filepath.Join(backups, "*.backup"))
		backup := n.writeFile(n.readFile(slices.Max(files)), n.dir, "kept.backup")
		wantOutput(n.must("backup", "verify", backup, "--recovery-identity", identity, "--list"),
			`(?s)KMIP objects +1\n.*Readable +1 value\n.*object/gateway/`+id)

		if got := n.run("kmip", "object", "create", name, "--client=gateway"); got.code == cli.ExitOK {
			t.Errorf("a second object got the name: %+v", got)
		}
		newer := strings.TrimSpace(n.must("kmip", "object", "create", "newer", "--client=gateway", "--bits=128").out)
		wantOutput(n.must("kmip", "object", "list", "--group=gateway", "--name", name),
			`^ID .*\n`+id+` +gateway +\S+ +SymmetricKey +AES-256 +Active +\S+ +in voices&[^\x1b\n]*\n$`)
		wantOutput(n.must("audit", "search", filepath.Join(n.data, "audit"), "--key", newer), `^[^\n]*object/gateway/`+newer+`[^\n]*\n$`)

		n.must("restore", backup, "--recovery-identity", identity, "--keep-newer", "--yes", "--data", n.data)
		time.Sleep(time.Second) // undo files are named by the time
		n.must("restore", backup, "--recovery-identity", identity, "--remove-newer", "--yes", "--data", n.data)
		undo, _ := filepath.Glob(filepath.Join(n.dir, "before-restore-*"))
		wantOutput(n.must("restore", slices.Max(undo), "--recovery-identity", identity, "--resource=newer", "--compromised=no", "--data", n.data),
			newer+` was restored.\nIts state is Active`)
		for object, digits := range map[string]int{id: 64, newer: 32} {
			if key, err := n.connect(dir).get(object); err != nil || len(key) != digits {
				t.Errorf("after a restore, the key has %d digits, want %d: %v", len(key), digits, err)
			}
		}
	})
}
