package backup_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/test/kit/canary"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// made is a backup of a cluster with a key and a user.
type made struct {
	*testkit.Solo
	identity *age.X25519Identity
	file     []byte
	key      string
}

func identity(t *testing.T) *age.X25519Identity {
	t.Helper()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func make1(t *testing.T) *made {
	t.Helper()
	m := &made{Solo: testkit.Start(t), identity: identity(t)}
	m.key = m.NewKey(t)
	m.file = m.write(t, m.identity)
	return m
}

func (m *made) write(t *testing.T, to ...*age.X25519Identity) []byte {
	t.Helper()
	h := backup.Header{Created: time.Unix(1766361600, 0).UTC(), Release: "1.2.3"}
	for _, id := range to {
		h.Recipients = append(h.Recipients, id.Recipient().String())
	}
	var out bytes.Buffer
	if err := backup.Write(&out, m.Machine.Snapshot(), m.Keyring, h); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func read(t *testing.T, file []byte) *backup.File {
	t.Helper()
	f, err := backup.Read(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Each of a backup's identities can restore the state that was written.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	m := make1(t)
	second := identity(t)
	file := m.write(t, m.identity, second)
	state := m.Machine.Snapshot()
	want := backup.Header{
		HistoryStart: 1,
		ClusterID:    testkit.ClusterID, Index: state.Index(), Created: time.Unix(1766361600, 0).UTC(), Release: "1.2.3",
		ClusterVersion: state.View().ClusterVersion(), RootID: m.Keyring.RootID(), Accounts: 2, Keys: 1,
		Recipients: []string{m.identity.Recipient().String(), second.Recipient().String()},
	}
	for _, id := range []*age.X25519Identity{m.identity, second} {
		f := read(t, file)
		if diff := cmp.Diff(f.Header, want); diff != "" {
			t.Errorf("the header: -got+want:\n%s", diff)
		}
		machine, keyring, err := f.Open(id)
		if err != nil {
			t.Fatal(err)
		}
		if machine.Digest() != m.Machine.Digest() || machine.Index() != m.Machine.Index() {
			t.Error("the state is another one")
		}
		if keyring.Current() != m.Keyring.Current() || keyring.RootID() != m.Keyring.RootID() {
			t.Error("the keyring is another one")
		}
	}
}

func TestOtherIdentity(t *testing.T) {
	t.Parallel()
	m := make1(t)
	if _, _, err := read(t, m.file).Open(identity(t)); !errors.Is(err, backup.ErrOtherIdentity) {
		t.Errorf("got %v", err)
	}
}

// Any changed, missing or added byte is detected without a key.
func TestDamage(t *testing.T) {
	t.Parallel()
	m := make1(t)
	broken := func(what string, file []byte) {
		t.Helper()
		if _, err := backup.Read(bytes.NewReader(file)); err == nil {
			t.Errorf("%s: not found", what)
		}
	}
	for i := range m.file {
		m.file[i] ^= 1
		broken("a changed byte", m.file)
		m.file[i] ^= 1
	}
	for _, n := range []int{0, 1, 8, 9, 40, len(m.file) / 2, len(m.file) - 1} {
		broken("an early end", m.file[:n])
	}
	broken("a byte more", append(bytes.Clone(m.file), 0))
	read(t, m.file)
}

// Open detects a modified backup even if its checksum was recomputed.
func TestForgery(t *testing.T) {
	t.Parallel()
	m := make1(t)
	later := make1(t) // another cluster's keys, under the same id
	forge := func(body []byte) []byte {
		sum := sha256.Sum256(body)
		return append(bytes.Clone(body), sum[:]...)
	}
	body := m.file[:len(m.file)-sha256.Size]
	for name, forged := range map[string][]byte{
		"another time":       bytes.Replace(body, []byte("2025-12-22"), []byte("2025-12-23"), 1),
		"another release":    bytes.Replace(body, []byte("1.2.3"), []byte("1.2.4"), 1),
		"a recipient more":   bytes.Replace(body, []byte(`"recipients":["`), []byte(`"recipients":["x`), 1),
		"the end cut off":    body[:len(body)-1],
		"the state exchange": append(bytes.Clone(body[:len(body)-100]), later.file[len(later.file)-132:len(later.file)-32]...),
	} {
		if bytes.Equal(forged, body) {
			t.Fatalf("%s: nothing was changed", name)
		}
		f, err := backup.Read(bytes.NewReader(forge(forged)))
		if err == nil {
			_, _, err = f.Open(m.identity)
		}
		if err == nil {
			t.Errorf("%s: the forged backup opens", name)
		}
	}
}

func TestNoBackup(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "KMSD", "\ufeff# a text\r\n", strings.Repeat("x", 1000)} {
		if _, err := backup.Read(strings.NewReader(text)); !errors.Is(err, backup.ErrNoBackup) {
			t.Errorf("%.10q: got %v", text, err)
		}
	}
	var out bytes.Buffer
	m := testkit.Start(t)
	if err := backup.Write(&out, m.Machine.Snapshot(), m.Keyring, backup.Header{}); !errors.Is(err, backup.ErrNoRecipient) || out.Len() != 0 {
		t.Errorf("a backup for nobody: %v, %d bytes", err, out.Len())
	}
}

// A backup contains neither key material nor secret access keys in plaintext.
func TestBackupHidesSecrets(t *testing.T) {
	t.Parallel()
	m := make1(t)
	planted := []canary.Canary{{Name: "root key", Secret: m.Keyring.Root().Bytes()}, {Name: "key id", Secret: []byte(m.key)}}
	plant := func(name, purpose, id string, sealed []byte) {
		secret, err := m.Keyring.Open(purpose, id, sealed)
		if err != nil {
			t.Fatal(err)
		}
		planted = append(planted, canary.Canary{Name: name, Secret: secret})
	}
	for rec := range m.Machine.Snapshot().EachMaterial() {
		plant("material", materialPurpose, rec.KeyID+"/"+rec.ID, rec.Sealed)
	}
	for rec := range m.Machine.Snapshot().EachAccessKey() {
		plant("access key", "kmsd/access-key/v1", rec.ID, rec.Secret)
	}
	if len(planted) < 4 {
		t.Fatalf("only %d secrets to look for", len(planted))
	}
	if found := canary.Search("the backup", m.file, planted...); len(found) > 0 {
		t.Errorf("found %v", found)
	}
}
