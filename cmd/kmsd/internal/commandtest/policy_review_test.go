package commandtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// outdatedBackup writes a backup with findings of every kind, and returns the findings.
func outdatedBackup(t *testing.T) (file, identityFile string, findings []string) {
	t.Helper()
	s := testkit.Start(t)
	findings = s.StoreOutdated(t)
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file, identityFile = filepath.Join(dir, "kmsd.backup"), filepath.Join(dir, "recovery.txt")
	s.WriteBackup(t, file, identity.Recipient().String())
	if err := os.WriteFile(identityFile, []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, identityFile, findings
}

// TestPolicyReview reviews a backup and a cluster with the same state, and follows the warning of status.
func TestPolicyReview(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		file, identity, want := outdatedBackup(t)
		offline := []string{"policy", "review", "--backup", file, "--recovery-identity", identity}
		var list admin.ListAccessFindingsResponse
		decodeResult(t, runCLI(t, append(offline, "--json")...), &list)
		var got []string
		for _, f := range list.Findings {
			got = append(got, fmt.Sprintf("%s %s %s %s %d %s", f.AccountID, f.Resource, f.Kind, f.Name, f.StatementIndex(), f.Code))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		line := regexp.MustCompile(`(?m)^111122223333 +arn:aws:iam::111122223333:role/open +trust-policy +1 \(All\) +any-principal +\S`)
		if text := runCLI(t, offline...); text.code != cli.ExitOK || !line.MatchString(text.out) {
			t.Errorf("got %+v", text)
		}

		n := newSimulatedNode(t)
		n.init("--from-backup", file, "--recovery-identity", identity)
		n.serve()
		n.withoutCredentials()
		for _, flags := range [][]string{{"--config", n.config}, {"--json"}, {"--account", testkit.OtherAccount}} {
			live, backup := n.ask(append([]string{"policy", "review"}, flags...)...), runCLI(t, append(offline, flags...)...)
			if live != backup || live.code != cli.ExitOK {
				t.Errorf("%q: the node gives %+v, the backup %+v", flags, live, backup)
			}
		}
		n.want(cli.ExitRefused, ``, `kmsd: NotFoundException: The account 000000000042 does not exist.\n`, "policy", "review", "--account=000000000042")

		n.created.AccessKeyID, n.created.SecretAccessKey = testkit.AccessKey, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
		n.asRoot()
		if remote := n.ask("policy", "review", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile); remote != runCLI(t, offline...) {
			t.Errorf("over the network: %+v", remote)
		}
		n.awaitTrustWarning("2 stored trust policies still work but would be refused today: kmsd policy review lists them")
		n.iam("UpdateAssumeRolePolicy", "RoleName", "open", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"sts:AssumeRole"}}`)
		n.awaitTrustWarning("1 stored trust policy still works but would be refused today: kmsd policy review lists it")
		n.ask("account", "close", testkit.OtherAccount, "--yes")
		n.awaitTrustWarning("")
		n.want(cli.ExitOK, `No findings in the stored policies, grants and key stores\.\n\nSession policies (?s:.*)`, ``,
			"policy", "review", "--account", testkit.OtherAccount)
	})
}

// awaitTrustWarning waits until status succeeds and has the warning, as text and as JSON; "" for none.
func (n *testNode) awaitTrustWarning(want string) {
	n.t.Helper()
	warning := regexp.MustCompile(`\d+ stored trust [^"\n]*`)
	for _, args := range [][]string{{"status"}, {"status", "--json"}} {
		until(n.t, "the warning "+want, func() bool {
			got := n.ask(args...)
			return got.code == cli.ExitOK && warning.FindString(got.out) == want
		})
	}
}

// The kept backups are stored data. They have one finding: a grant whose retiring
// principal has a permissions boundary without kms:RetireGrant.
func TestPolicyReviewOfKeptBackups(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forKeptBackups(t, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		var got admin.ListAccessFindingsResponse
		decodeResult(t, runCLI(t, "policy", "review", "--json", "--backup", filepath.Join(c.Dir, archives.BackupFile),
			"--recovery-identity", filepath.Join(c.Dir, archives.IdentityFile)), &got)
		if f := got.Findings; len(f) != 1 || f[0].Code != "grant-boundary" || !strings.Contains(f[0].Detail, ":user/kept/reader ") {
			t.Errorf("got %+v", got)
		}
	})
}

func TestPolicyReviewErrors(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.useKey(testkit.AccessKey, "secret")
	file, identity, _ := outdatedBackup(t)
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--backup", file}, cli.ExitUsage, "--backup requires --recovery-identity"},
		{[]string{"--recovery-identity", identity}, cli.ExitUsage, "--recovery-identity requires --backup"},
		{[]string{"--account", "tenant"}, cli.ExitUsage, "--account must be an account id"},
		{[]string{"--backup", identity, "--recovery-identity", identity}, cli.ExitFailed, "this is not a kmsd backup"},
		{[]string{"--backup", file, "--recovery-identity", identity, "--account", "000000000042"}, cli.ExitFailed, "000000000042 does not exist"},
	} {
		got := m.run(append([]string{"policy", "review", "--data", t.TempDir()}, c.args...)...)
		if got.code != c.code || got.out != "" || !strings.Contains(got.err, c.want) {
			t.Errorf("%q: got %+v, want exit code %d and %q", c.args, got, c.code, c.want)
		}
	}
}

func TestGeneratedPoliciesHaveNoFindings(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.putParameter("/shop/a", s.key)
		for i, rights := range []string{
			"--no-rights", "--key shop --secret db --parameter-path /shop",
			"--read-secrets db --read-secrets a/ --write-secrets new --write-secrets b/",
			"--read-parameters /shop/a --read-parameters /a/ --write-parameters /new --write-parameters /b/",
		} {
			s.app(0, fmt.Sprintf("create a%d %s", i, rights))
			s.kmsd(0, fmt.Sprintf("team create t%d %s", i, rights))
		}
		s.kmsd(0, "policy review", "No findings")
	})
}
