package search_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

func TestPersonInOlderSignIns(t *testing.T) {
	t.Parallel()
	const saml = "arn:aws:iam::111122223333:saml-provider/Corp"
	for issuer, line := range map[string]string{
		"https://id.example.com": `{"userIdentity":{"type":"WebIdentityUser","userName":"id-1","identityProvider":"arn:aws:iam::111122223333:oidc-provider/id.example.com"}}`,
		saml:                     `{"userIdentity":{"type":"SAMLUser","userName":"id-1","identityProvider":"AA=="},"requestParameters":{"principalArn":"` + saml + `"}}`,
	} {
		var e search.Event
		person := []search.Condition{{Attribute: search.Subject, Values: []string{"id-1"}}, {Attribute: search.Issuer, Values: []string{search.IssuerValue(issuer)}}}
		if err := e.Parse([]byte(line)); err != nil || !e.Matches(person) {
			t.Errorf("%s is not found: %v", line, err)
		}
	}
}

// An index in stored data may lack persons, and is then rebuilt without waiting for a search.
func TestOlderIndexIsRebuilt(t *testing.T) {
	t.Parallel()
	w := &world{t: t, rand: rand.New(rand.NewPCG(1, 0)), dir: t.TempDir(), logs: []string{"a"}, last: map[string]uint64{}}
	w.grow(100)
	dir := t.TempDir()
	maintain := func() (path string, content []byte) {
		x := search.NewIndex(dir, slog.New(slog.DiscardHandler))
		x.SetBlockLines(1)
		follow(t, x, w)
		x.Tend()
		files, _ := filepath.Glob(filepath.Join(dir, "a", "*.idx"))
		if len(files) != 1 {
			t.Fatalf("the index has the files %q", files)
		}
		content, _ = os.ReadFile(files[0])
		return files[0], content
	}
	path, want := maintain()
	const head = 16 + 16*64
	older := append([]byte("kmsdtrl2"), want[8:]...)
	binary.LittleEndian.PutUint32(older[head+4:], crc32.Checksum(older[:head], crc32.MakeTable(crc32.Castagnoli)))
	if err := os.WriteFile(path, older, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, got := maintain(); !bytes.Equal(got, want) {
		t.Error("the file was not rebuilt")
	}
}
