package commandtest

import (
	"encoding/json"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	erasedName = "pay/tenants/acme"

	auditedAt      = ` +2\S+Z`
	auditEvent     = `, audit event [0-9a-f-]{36}\n`
	requestedByBob = `Deletion requested` + auditedAt + ` by bob` + auditEvent
	destroyedRow   = `Destroyed` + auditedAt + auditEvent
)

// An erasureSite has a customer's key, a backup with that key, and people and programs with different rights.
type erasureSite struct {
	*appSite
	operator                 *forkNode
	flags                    []string
	customerKey, file        string
	ciphertext               []byte
	bob, auditor, app, other result
	// strangers may learn nothing.
	strangers []result
}

func withErasureSite(t *testing.T, test func(*testing.T, *erasureSite)) {
	flags := []string{"--backup-dir", t.TempDir()}
	withAppSiteAnd(t, flags, func(t *testing.T, site *appSite) {
		s := &erasureSite{appSite: site, flags: flags}
		s.operator = &forkNode{testNode: s.testNode, identity: testtext.WriteFile(t, s.created.RecoveryIdentity)}
		s.all(0, "team create pay --own pay/", "team create web --own web/", "team create support --key pay/tenants/")
		s.bob, s.auditor = s.kmsd(0, "user create bob --team pay"), s.kmsd(0, "user create ada --auditor")
		s.app, s.other = s.appSite.app(0, "create checkout"+customerRights), s.kmsd(0, "user create eve --team web")
		var root struct{ AccessKeyID, SecretAccessKey string }
		mustWork(t, json.Unmarshal([]byte(s.operator.succeed("account", "create", "--json")), &root))
		foreign := result{out: "AWS_ACCESS_KEY_ID=" + root.AccessKeyID + "\nAWS_SECRET_ACCESS_KEY=" + root.SecretAccessKey}
		s.strangers = []result{s.other, s.app, s.kmsd(0, "user create sam --team support"), foreign}
		s.by(s.app, func() {
			s.customerKey = s.addCustomer(s.api(), "acme")
			var out struct{ CiphertextBlob []byte }
			mustWork(t, s.api().Call(t.Context(), "kms:Encrypt", appInput{"KeyId": s.customerKey, "Plaintext": []byte("Alice")}, &out))
			s.ciphertext = out.CiphertextBlob
		})
		s.do("kms:CreateAlias", appInput{"AliasName": "alias/web/acme", "TargetKeyId": s.customerKey}, nil)
		s.file = s.operator.backup("with-key")
		test(t, s)
	})
}

// by is like as, but keeps the endpoint, which a restart changes.
func (s *erasureSite) by(who result, f func()) {
	defer s.useKey(s.env["AWS_ACCESS_KEY_ID"], s.env["AWS_SECRET_ACCESS_KEY"])
	env := s.exportsOf(who)
	s.useKey(env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"])
	f()
}

func (s *erasureSite) requestDeletion() {
	s.by(s.bob, func() { s.line(0, "", "key delete --days 7 --yes "+erasedName) })
}

func (s *erasureSite) awaitDestruction(days time.Duration) {
	s.stop()
	time.Sleep(days * 24 * time.Hour)
	s.serve(s.flags...)
	s.env["AWS_ENDPOINT_URL"] = "https://" + s.testNode.api
	s.root = s.api()
	s.operator.succeed("resume", "--yes")
	time.Sleep(11 * time.Minute) // a single node first watches its clock
	until(s.t, "the destruction", func() bool {
		return kmsclient.CauseOf(s.root.Call(s.t.Context(), "kms:DescribeKey", appInput{"KeyId": s.customerKey}, nil)) == kmsclient.KeyNotFound
	})
}

func (s *erasureSite) restore(flags ...string) {
	s.operator.succeed(append(s.operator.withKeys("restore", s.file, "--yes"), flags...)...)
}

func (s *erasureSite) wantReadable(want bool) {
	s.t.Helper()
	s.by(s.app, func() {
		if err := s.api().Call(s.t.Context(), "kms:Decrypt", appInput{"CiphertextBlob": s.ciphertext}, nil); (err == nil) != want {
			s.t.Errorf("Decrypt: got %v, want success: %t", err, want)
		}
	})
}

// wantStory checks what the team and the auditor see under some names, and that the others see nothing.
func (s *erasureSite) wantStory(code int, pattern string, names ...string) {
	s.t.Helper()
	for _, name := range names {
		for _, who := range []result{s.bob, s.auditor} {
			s.by(who, func() { s.line(code, "", "key show "+name, pattern) })
		}
	}
	for _, who := range s.strangers {
		s.by(who, func() {
			if got := s.run("key", "show", names[0]); regexp.MustCompile(`Deletion requested|Destroyed|Restored|erased`).MatchString(got.out + got.err) {
				s.t.Errorf("a stranger sees %+v", got)
			}
			typo := s.askErasures("alias/pay/tenants/typo")
			for _, name := range []string{"alias/" + erasedName, "alias/web/acme", s.customerKey} {
				if got := s.askErasures(name); got != typo {
					s.t.Errorf("a stranger gets %s for %s, and %s for a typo", got, name, typo)
				}
			}
		})
	}
}

// askErasures returns the response as JSON, or the error's code.
func (s *erasureSite) askErasures(name string) string {
	time.Sleep(time.Second / 4) // the rate limit
	out, err := s.api().Do(s.t.Context(), admin.ListKeyErasures, &admin.ListKeyErasuresRequest{KeyID: name})
	if err != nil {
		return kmsclient.Code(err)
	}
	return string(out.AppendJSON(nil))
}

func TestKeyShowDocumentsAnErasureThroughARollback(t *testing.T) {
	sweep.Long(t)
	withErasureSite(t, func(t *testing.T, s *erasureSite) {
		s.wantReadable(true)
		if got := s.line(0, "", "key show "+erasedName); regexp.MustCompile(`(?i)erasure|restored|backups`).MatchString(got.out) {
			t.Errorf("a key in use: %s", got.out)
		}

		s.requestDeletion()
		s.wantReadable(false)
		s.wantStory(0, `(?s)PendingDeletion.*`+requestedByBob+`Restored +no\nIn kmsd's backups +as long as the key exists`, erasedName)

		s.awaitDestruction(8)
		s.wantReadable(false)
		erased := `Key +` + s.customerKey + `\nPrefix +pay/tenants/\n` + requestedByBob + destroyedRow + `Restored +no\nIn kmsd's backups +until 2\S+Z\n`
		s.wantStory(cli.ExitRefused, `^`+erased+`kmsd: the key \S+ no longer exists\n$`, erasedName, s.customerKey, path.Base(s.customerKey), "web/acme")
		var shown struct {
			Erasures struct{ Items []admin.KeyErasure }
		}
		mustWork(t, json.Unmarshal([]byte(s.line(cli.ExitRefused, "", "key show --json "+erasedName).out), &shown))
		first := shown.Erasures.Items[0]
		const keep = 30 * 24 * time.Hour // the default of backup.keep
		if stays := first.Backups.Until.Sub(first.Events[1].Time); stays < keep || stays > keep+3*time.Hour {
			t.Errorf("the key stays in the backups for %v", stays)
		}
		for _, who := range []result{s.bob, s.auditor} {
			s.by(who, func() { s.line(cli.ExitRefused, "", "key show pay/tenants/typo", `^kmsd: .*typo`) })
		}
		s.by(s.bob, func() { s.all(cli.ExitRefused, "audit search", "status") })

		s.restore("--keep-newer", "--keep-revocations")
		s.wantReadable(false)
		returned := requestedByBob + destroyedRow + `Restored` + auditedAt + ` by a rollback with --keep-revocations, as pending deletion` + auditEvent
		s.wantStory(0, `(?s)PendingDeletion.*`+returned+`In kmsd's backups +as long as the key exists`, erasedName, s.customerKey)

		s.awaitDestruction(31)
		s.wantReadable(false)
		var next string
		s.by(s.app, func() { next = s.addCustomer(s.api(), "acme") })
		s.wantStory(0, `(?s)^Key +`+next+`.*State +Enabled.*\nEarlier key +`+s.customerKey+`\n.*`+returned+destroyedRow+`In kmsd's backups +until`, erasedName)

		s.do("kms:PutKeyPolicy", appInput{"KeyId": next, "BypassPolicyLockoutSafetyCheck": true,
			"Policy": `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"kms:DescribeKey","Resource":"*"}]}`}, nil)
		s.by(s.auditor, func() { s.line(cli.ExitRefused, "", "key show "+erasedName, destroyedRow, `kmsd: no permission`) })
	})
}

func TestKeyShowReportsThatAnErasureWasUndone(t *testing.T) {
	sweep.Long(t)
	withErasureSite(t, func(t *testing.T, s *erasureSite) {
		undone := `Restored` + auditedAt + ` by a rollback with --undo-revocations` + auditEvent
		s.requestDeletion()
		s.restore("--keep-newer", "--undo-revocations")
		s.wantReadable(true)
		s.wantStory(0, `(?s)Enabled.*`+requestedByBob+undone, erasedName)

		s.requestDeletion()
		s.awaitDestruction(8)
		s.restore("--key", s.customerKey)
		alone := destroyedRow + `Restored` + auditedAt + ` by a restore of this key` + auditEvent
		s.by(s.auditor, func() { s.line(0, "", "key show "+s.customerKey, `(?s)Disabled.*`+alone) })
		// The restore has taken the key from the team.
		s.by(s.bob, func() { s.line(cli.ExitRefused, "", "key show "+s.customerKey, `(?s)State +Disabled.*`+alone) })
		s.by(s.other, func() {
			if got := s.askErasures(s.customerKey); strings.Contains(got, s.customerKey) {
				t.Errorf("another team gets %s", got)
			}
		})
	})
}

func TestKeyShowBesideANodeWithoutErasures(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.withoutRoute("/v1/key-erasures")
		s.line(0, "", "key show shop", `Not checked +erasures`)
		s.line(cli.ExitRefused, "", "key show absent", `It is unknown whether such a key was erased`)
	})
}
