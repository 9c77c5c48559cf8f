package clients_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// identityPrefix starts every recovery identity.
const identityPrefix = "AGE-SECRET-KEY"

// holders are three people with different kinds of keys. Their private keys are outside the site,
// because one of them looks like a recovery identity.
type holders struct {
	site *site
	dir  string
}

var holderNames = []string{"ada", "bo", "cy"}

// newHolders creates the keys, and puts the public ones on admin and kms1.
func newHolders(t *testing.T, s *site) holders {
	t.Helper()
	h := holders{site: s, dir: t.TempDir()}
	s.run(t, "admin", "the holders' keys", "cd "+h.dir+`
age-keygen -o ada
age-keygen -y ada >ada.pub
ssh-keygen -q -N '' -t ed25519 -f bo
ssh-keygen -q -N '' -t rsa -b 2048 -f cy
cp *.pub "$HOME"
scp *.pub kms1.example.com:
`)
	return h
}

// open returns the command with which a holder decrypts the file of a share.
func (h holders) open(holder, share string) string {
	return fmt.Sprintf("age -d -i %s shares/%s.age", filepath.Join(h.dir, holder), share)
}

// collect replaces recovery.txt on admin with the shares of some holders.
func (h holders) collect(t *testing.T, names ...string) {
	t.Helper()
	script := "rm -f recovery.txt\n"
	for _, name := range names {
		script += h.open(name, name) + " >>recovery.txt\n"
	}
	h.site.run(t, "admin", "the shares", script)
}

// TestRecoveryShares sets up three nodes with a split recovery identity, and loses them. Each pair of
// shares restores the cluster, and no single one opens its backup.
func TestRecoveryShares(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	install.run(t, s, prepareHost)
	h := newHolders(t, s)
	initWithHolders := manual.Block(t, manual.Section(t, manual.Install, initFirstNode), "sh")
	s.run(t, "kms1", "the setup with holders", initWithHolders)
	install.run(t, s, joinOtherNodes)
	install.run(t, s, setUpAdmin)
	s.run(t, "admin", "a key and a secret", `scp -r kms1.example.com:shares shares
export KMSD_ENDPOINT=https://kms1.example.com:9400
kmsd key create orders
echo an order | kmsd encrypt --key orders -o order.enc
printf swordfish | kmsd secret put orders/db --key orders
`)
	backup := openDocument(t, manual.Backup)
	backup.run(t, s, "Create a backup")
	wantShown(t, s.run(t, "kms1", "the recipient", "sudo -u kmsd kmsd status --json\n"), `"recoveryRecipient": "age1pq1`)
	s.lose(t, "kms1", "kms2", "kms3")

	for _, name := range holderNames {
		h.wantPowerless(t, name)
	}
	for i, pair := range [][]string{{"ada", "bo"}, {"cy", "ada"}, {"bo", "cy"}} {
		if i > 0 {
			s.lose(t, "kms4")
		}
		h.collect(t, pair...)
		install.run(t, s, prepareHost, "kms4")
		wantShown(t, backup.run(t, s, "Restore into a new cluster"), `is restored as of`)
		wantShown(t, s.run(t, "admin", "the old data", `export KMSD_ENDPOINT=https://kms4.example.com:9400
kmsd decrypt order.enc
kmsd secret get orders/db
`), `^an order\nswordfish`)
	}
	h.splitAgain(t)
	s.lose(t, "kms4")

	wantNoIdentityIn(t, s.dir)
	if strings.Contains(s.printed.String(), identityPrefix) {
		t.Error("a command printed a recovery identity")
	}
}

// splitAgain follows the manual to give the cluster on kms4 a new set of shares, and to prove them.
// recovery.txt on admin must hold enough of the old shares.
func (h holders) splitAgain(t *testing.T) {
	t.Helper()
	s := h.site
	section := manual.Section(t, manual.Identity, "Split the recovery identity")
	split := manual.Block(t, section, "sh")
	_, rest, _ := strings.Cut(section, split)
	prove := manual.Block(t, rest, "sh")

	s.run(t, "kms4", "the split", "scp admin.example.com:{ada,bo,cy}.pub .\n"+split)
	s.run(t, "admin", "the new shares and backup", `rm -r shares kmsd.backup
scp -r kms4.example.com:shares shares
kmsd backup create --endpoint https://kms4.example.com:9400 -o kmsd.backup
mv recovery.txt old.txt
`)
	wantShown(t, s.refused(t, "admin", "kmsd backup verify kmsd.backup --recovery-identity old.txt"), `encrypted for other recovery identities`)

	const oneHolder = "age -d -i ~/.ssh/id_ed25519 shares/ada.age"
	everyHolder := fmt.Sprintf("{ %s; %s; %s; }", h.open("ada", "ada"), h.open("bo", "bo"), h.open("cy", "cy"))
	wantShown(t, s.run(t, "admin", "the proof", strings.Replace(prove, oneHolder, everyHolder, 1)), `(?s)Decrypted +all secrets \(1 key material.*Shares checked +1, 2, 3 of 3`)
}

// wantPowerless checks that a holder cannot open the others' files, and cannot use their own share alone.
func (h holders) wantPowerless(t *testing.T, name string) {
	t.Helper()
	s := h.site
	for _, other := range holderNames {
		if other != name {
			wantShown(t, s.refused(t, "admin", h.open(name, other)), `no identity matched`)
		}
	}
	for _, shares := range [][]string{{name}, {name, name}} {
		h.collect(t, shares...)
		wantShown(t, s.refused(t, "admin", "kmsd backup verify kmsd.backup --recovery-identity recovery.txt"), `too few shares`)
		s.run(t, "admin", "the files", "scp kmsd.backup recovery.txt kms4.example.com:\n")
		wantShown(t, s.refused(t, "kms4", "./kmsd init --from-backup kmsd.backup --recovery-identity recovery.txt --seal file:/media/kmsd-seal/seal.key"), `too few shares`)
	}
}

// refused runs a command that must fail, and returns all its output.
func (s *site) refused(t *testing.T, host, command string) string {
	t.Helper()
	return s.run(t, host, "a refusal", "if "+command+" 2>&1; then exit 1; fi\n")
}

// lose replaces hosts with empty ones, after it has checked that no recovery identity is in their
// files, logs and seals.
func (s *site) lose(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		s.hosts[name].units["kmsd"].kill()
	}
	for _, name := range names {
		for _, dir := range []string{s.hosts[name].root, s.hosts[name].seal} {
			wantNoIdentityIn(t, dir)
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		}
		s.hosts[name] = s.newHost(t, name)
		s.install(t, s.hosts[name])
	}
}

// wantNoIdentityIn searches all files below a directory, except the program and the copy of deploy/.
func wantNoIdentityIn(t *testing.T, dir string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		if strings.HasSuffix(path, "/bin/kmsd") || strings.Contains(path, "/home/deploy/") {
			return nil
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(identityPrefix)) {
			t.Errorf("%s contains a recovery identity", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
