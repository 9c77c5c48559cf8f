package commandtest

import (
	"fmt"
	"os/exec"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// wantReads checks whether printed variables can read each of some secrets.
func (s *appSite) wantReads(want bool, credential result, secrets ...string) {
	s.t.Helper()
	code := cli.ExitRefused
	if want {
		code = 0
	}
	for _, name := range secrets {
		s.as(credential, func() { s.kmsd(code, "secret get "+name) })
	}
}

func TestExactFollowsNoAlias(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		id := path.Base(s.key)
		aliasARN := strings.Replace(s.key, "key/"+id, "alias/shop", 1)
		for _, create := range []string{"app create a", "team create a"} {
			for _, alias := range []string{"shop", "alias/shop", aliasARN} {
				s.kmsd(cli.ExitUsage, create+" --exact --key "+alias, "write: --key "+id)
			}
			s.kmsd(cli.ExitUsage, create+" --exact --dry-run --key typo --key shop", "Found no key typo", "write: --key "+id)
		}
		s.wantNoIdentities()

		s.all(0, "app create a --exact --key "+id, "team create a --exact --key "+s.key)
		app, bob := s.app(0, "rotate a"), s.kmsd(0, "user create bob --team a")
		next := s.createdKey("next")
		s.all(0, "key alias shop old", "key alias next shop --move --yes")
		s.wantNoWrites(func() {
			s.exact(0, "app create a --key "+id)
			s.exact(0, "team create a --key "+s.key)
			s.app(cli.ExitUsage, "create a --exact --key shop", "write: --key "+path.Base(next), "kmsd app show a --json")
		})
		s.app(0, "show a --json", s.key)
		for _, credential := range []result{app, bob} {
			s.wantUse(true, credential, s.key)
			s.wantUse(false, credential, next)
		}
	})
}

func TestExactTakesAFinalSlashAsAPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("web/db", "")
		const rights = " --key pay/tenants/"
		s.all(0, "team create web --exact --read-secrets web/"+rights, "app create shop --exact --read-secrets web/"+rights)
		app, eve := s.app(0, "rotate shop"), s.kmsd(0, "user create eve --team web")
		tenant, decoy := s.createdKey("pay/tenants/acme"), s.newKey("pay/tenants/", appInput{})
		for create, credential := range map[string]result{"app create shop": app, "team create web": eve} {
			s.wantReads(true, credential, "web/db")
			s.converges(create+rights, "- secret web/")
			s.wantReads(false, credential, "web/db")
			s.wantUse(true, credential, tenant)
			s.wantUse(false, credential, decoy)
		}

		s.newSecret("web/", "")
		s.app(cli.ExitUsage, "create shop --exact --secret web/", "--read-secrets")
		s.converges("app create shop --secret web/db"+rights, "+ secret web/db")
	})
}

func TestExactRemovesAlthoughAKeyOrSecretIsGone(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		var secret struct{ ARN string }
		for _, name := range []string{"web/db", "named", "pinned"} {
			s.newSecret(name, "")
		}
		s.do("secretsmanager:DescribeSecret", appInput{"SecretId": "pinned"}, &secret)
		id := path.Base(s.createdKey("old"))
		rights := " --key " + id + " --read-secrets named --write-secrets " + secret.ARN
		s.all(0, "team create web --exact --read-secrets web/"+rights, "app create shop --exact --read-secrets web/"+rights)
		s.do("kms:ScheduleKeyDeletion", appInput{"KeyId": id, "PendingWindowInDays": 7}, nil)
		for _, name := range []string{"named", "pinned"} {
			s.do("secretsmanager:DeleteSecret", appInput{"SecretId": name, "ForceDeleteWithoutRecovery": true}, nil)
		}
		s.stop()
		time.Sleep(8 * 24 * time.Hour)
		s.serve()
		s.env["AWS_ENDPOINT_URL"] = "https://" + s.testNode.api
		s.root = s.api()
		s.kmsd(0, "resume --yes --endpoint "+s.env["AWS_ENDPOINT_URL"])
		time.Sleep(15 * time.Minute) // a single node first watches its clock

		app, eve := s.app(0, "rotate shop"), s.kmsd(0, "user create eve --team web")
		missing := []string{"! missing key " + id, "! missing secret named", "! missing secret pinned"}
		for create, credential := range map[string]result{"app create shop": app, "team create web": eve} {
			s.wantReads(true, credential, "web/db")
			s.exact(cli.ExitDiffers, create+rights, append(missing, "- secret web/")...)
			s.wantReads(false, credential, "web/db")
			s.leaves(create+rights, missing...)
		}
		s.newSecret("named", "")
		s.wantReads(true, app, "named")
		s.converges("app create shop --read-secrets named", "- key "+id, "- writable secret pinned")

		s.wantNoWrites(func() {
			s.all(cli.ExitRefused, "app create new --exact --key "+id, "team create new --exact --read-secrets typo")
		})
	})
}

func TestExactPointsToATypo(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const hint = "A prefix needs its final slash"
		s.wantAbsent(s.app(0, "create shop --exact --read-secrets web/"), hint)
		s.app(cli.ExitDiffers, "create shop --exact --read-secrets web --dry-run", "missing secret", hint)
		s.app(cli.ExitDiffers, "create shop --exact --read-secrets web", "missing secret", hint)
		s.converges("app create shop --read-secrets web/", "- secret web", "+ secret web/")
	})
}

func TestAccessScriptKeepsAFailuresExitCode(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		testhost.Lacks(t, "bash")
	}
	script := manual.Block(t, manual.Read(t, manual.AccessInGit), "bash")
	for codes, want := range map[string]int{"0 0 0": 0, "0 5 0": 5, "3 5 0": 3, "5 1 5": 1, "5 5 4": 4, "2 0 3": 2} {
		kmsd := fmt.Sprintf(`codes=(%s); kmsd() { echo "$1"; return "${codes[calls++]}"; }`, codes)
		cmd := exec.CommandContext(t.Context(), "bash", "-c", kmsd+"\n"+script)
		out, _ := cmd.Output()
		if got := cmd.ProcessState.ExitCode(); got != want || string(out) != "team\napp\nuser\n" {
			t.Errorf("after the codes %s, the script has run %q and exits with %d, want %d", codes, out, got, want)
		}
	}
}
