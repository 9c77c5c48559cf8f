package backupfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func noVariables(string) string { return "" }

// A ceremony has the files of holders with an age key, an SSH key and a post-quantum key.
type ceremony struct {
	SplitFlags
	t      *testing.T
	dir    string
	keys   []age.Identity
	sshKey ed25519.PrivateKey
}

func newCeremony(t *testing.T) *ceremony {
	c := &ceremony{t: t, dir: t.TempDir(), sshKey: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	ada, cy := newX25519Identity(), must(age.GenerateHybridIdentity())
	c.keys = []age.Identity{ada, must(agessh.NewEd25519Identity(c.sshKey)), cy}
	c.Threshold, c.SharesDir = 2, filepath.Join(c.dir, "shares")
	c.Holder = []string{
		c.write("ada.pub", fmt.Sprintf("# Ada\n\n%s\n", ada.Recipient())),
		c.write("bo.pub", authorizedKey(c.sshKey.Public())+" bo@laptop\n"),
		c.write("cy", fmt.Sprintf("Public key: %s", cy.Recipient())),
	}
	return c
}

func authorizedKey(public any) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(must(ssh.NewPublicKey(public)))))
}

func (c *ceremony) write(name, text string) string {
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// split returns the new identity's public key and what each holder decrypts.
func (c *ceremony) split() (recipient string, shares []string) {
	recovery := must(c.NewRecovery(noVariables))
	if recovery.RecoveryIdentity != "" {
		c.t.Error("the whole identity was returned")
	}
	for i, name := range []string{"ada.age", "bo.age", "cy.age"} {
		file := must(os.ReadFile(filepath.Join(c.SharesDir, name)))
		for j, key := range c.keys {
			r, err := age.Decrypt(armor.NewReader(bytes.NewReader(file)), key)
			if (err == nil) != (i == j) {
				c.t.Fatalf("holder %d, with %s: %v", j, name, err)
			}
			if err == nil {
				shares = append(shares, string(must(io.ReadAll(r))))
			}
		}
	}
	return recovery.RecoveryRecipient, shares
}

func TestSharesWorkAsAnIdentity(t *testing.T) {
	t.Parallel()
	c := newCeremony(t)
	recipient, shares := c.split()
	want := func(name string, files ...string) {
		t.Helper()
		keys, err := (&RecoveryFlags{files}).Keys()
		if err != nil || strings.Join(keys.Recipients(), " ") != recipient {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i, share := range shares {
		next := shares[(i+1)%len(shares)]
		for name, data := range testtext.Encodings(share + next) {
			want(name, testtext.WriteBytes(t, data))
		}
		for name, data := range testtext.Encodings(next) {
			want("appended in "+name, c.write("mixed", share+string(data)))
		}
		want("a file for each share", c.write("first", share), c.write("second", next))
		if _, err := readIdentities(c.write("alone", share)); err == nil || !strings.Contains(err.Error(), "alone: too few shares") {
			t.Errorf("share %d alone: %v", i+1, err)
		}
	}
	if _, err := readIdentities(filepath.Join(c.SharesDir, "ada.age")); err == nil || !strings.Contains(err.Error(), "age -d") {
		t.Errorf("an encrypted share: %v", err)
	}
}

func TestSavedHolderKeys(t *testing.T) {
	t.Parallel()
	c := newCeremony(t)
	for _, file := range c.Holder {
		data := must(os.ReadFile(file))
		want := fmt.Sprint(must(parseHolderKey(data)))
		for name, saved := range testtext.Encodings(string(data)) {
			if got, err := parseHolderKey(saved); err != nil || fmt.Sprint(got) != want {
				t.Errorf("%s, %s: %v", file, name, err)
			}
		}
	}
}

func TestRefusedHolders(t *testing.T) {
	t.Parallel()
	c := newCeremony(t)
	identity, sshKey := newX25519Identity(), authorizedKey(c.sshKey.Public())
	public := identity.Recipient().String()
	holders := c.Holder
	for _, bad := range []struct{ name, text, want string }{
		{"dee.pub", string(must(os.ReadFile(holders[0]))), "the same key"},
		{"dee.pub", sshKey + " another comment", "the same key"},
		{"dee.pub", string(must(os.ReadFile(holders[2]))), "the same key"},
		{"ADA.txt", public, "would both get the share"},
		{"dee.pub", "# public key: " + public + "\n" + identity.String(), "is a private key"},
		{"dee.pub", string(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(c.sshKey, "")))), "is a private key"},
		{"dee.pub", public + "\n" + sshKey, "has 2 lines that are not comments"},
		{"dee.pub", "", "has no public key"},
		{"dee.pub", public[:len(public)-1], "is mistyped"},
		{"dee.pub", authorizedKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)).Public()), "unsupported type"},
		{"dee.pub", strings.Repeat("#", maxHolderFile+1), "longer than 65536 bytes"},
	} {
		c.Holder = append(holders[:3:3], c.write(bad.name, bad.text))
		_, err := c.NewRecovery(noVariables)
		if err == nil || !strings.Contains(err.Error(), bad.want) || strings.Contains(err.Error(), "AGE-SECRET") {
			t.Errorf("got %v, want %q", err, bad.want)
		}
		if _, err := os.Stat(c.SharesDir); err == nil {
			t.Fatalf("%s: the directory was created", bad.want)
		}
	}
}

func TestSharesAreNeverOverwritten(t *testing.T) {
	t.Parallel()
	c := newCeremony(t)
	if err := c.ReadHolders(); err != nil {
		t.Fatal(err)
	}
	// The file appears after the check, and after two shares have been written.
	if err := os.Mkdir(c.SharesDir, 0o700); err != nil {
		t.Fatal(err)
	}
	existing := c.write("shares/cy.age", "older")
	again := SplitFlags{Holder: c.Holder, Threshold: 2, SharesDir: c.SharesDir}
	for _, flags := range []*SplitFlags{&c.SplitFlags, &again} {
		if _, err := flags.NewRecovery(noVariables); err == nil || !strings.Contains(err.Error(), "exists") {
			t.Errorf("got %v", err)
		}
		if left := must(os.ReadDir(c.SharesDir)); len(left) != 1 || string(must(os.ReadFile(existing))) != "older" {
			t.Errorf("the directory has changed: %v", left)
		}
	}
}

func TestSharesThatDoNotCombineAreNoticed(t *testing.T) {
	t.Parallel()
	_, shares := newCeremony(t).split()
	identity := fmt.Sprint(must(readIdentities(testtext.WriteFile(t, shares[0]+shares[1]))).Identities[0])
	if err := checkShares(shares, 2, identity); err != nil {
		t.Error(err)
	}
	if checkShares(shares, 2, "another") == nil || checkShares([]string{shares[0], shares[1], ""}, 2, identity) == nil {
		t.Error("another identity, or an empty file, was accepted")
	}
}

func newX25519Identity() *age.X25519Identity {
	//lint:ignore SA1019 Holders and older clusters have such keys.
	return must(age.GenerateX25519Identity())
}
