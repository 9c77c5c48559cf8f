package encryptcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const addKey = "rewrap --profile target --from-profile source --keep-other-keys --key "

// sourceFile returns the path of a file under keys of the source.
func (m *move) sourceFile(keys string) string {
	path := filepath.Join(m.TempDir(), "file")
	m.run(0, "encrypt --profile source --context app=shop -o "+path+" --key "+keys, "hello")
	return path
}

func (m *move) read(path string) string {
	content, err := os.ReadFile(path)
	m.must(err)
	return string(content)
}

func (m *move) wantKeys(path string, want ...string) {
	m.Helper()
	message, err := envelope.Open(strings.NewReader(m.read(path)))
	m.must(err)
	var got []string
	for _, key := range message.Keys {
		got = append(got, key.Info)
	}
	m.equal(got, want)
}

// leaves runs a command that must not change its file.
func (m *move) leaves(code int, line, path string, texts ...string) string {
	m.Helper()
	before := m.read(path)
	out := m.run(code, line+" "+path, "", texts...)
	if m.read(path) != before {
		m.Errorf("%s has changed the file", line)
	}
	return out
}

func TestRewrapAddsAnotherServicesKeyAndBack(t *testing.T) {
	withMove(t, func(m *move) {
		m.source.likeAWS = true
		path := m.sourceFile("shop")
		sides := map[string]*side{"source": m.source, "target": m.target}
		for _, way := range [][2]string{{"source", "target"}, {"target", "source"}} {
			from, to := way[0], way[1]
			add := "rewrap --keep-other-keys --key shop --from-profile " + from + " --profile " + to
			m.leaves(0, add+" --dry-run", path)
			m.run(0, add+" "+path, "")
			m.wantKeys(path, sides[from].key, sides[to].key)
			m.equal(m.leaves(0, add, path), path+": already rewrapped\n")
			for profile, s := range sides {
				m.equal(m.run(0, "decrypt --context app=shop --profile "+profile+" "+path, ""), "hello")
				s.refuse("Decrypt", s.key)
				m.leaves(1, add, path, "no permission")
				s.intercept(nil)
			}
			retire := "rewrap --key shop --profile " + to + " --from-key " + sides[to].key
			m.leaves(1, retire, path, "no flag names: "+sides[from].key)
			m.run(0, retire+" --from-key "+sides[from].key+" "+path, "")
			m.wantKeys(path, sides[to].key)
			m.leaves(0, add, path)
		}
	})
}

func TestMovingAFileToAnotherServiceLosesNoKeyUnasked(t *testing.T) {
	withMove(t, func(m *move) {
		const rewrap = "rewrap --profile target --from-profile source --from-key shop --key shop"
		escrow := m.source.newKey("escrow")
		path := m.sourceFile("shop --key escrow")
		m.leaves(1, rewrap, path, "no flag names: "+escrow, "pass --keep-other-keys")
		m.run(0, rewrap+" --drop-other-keys "+path, "")
		m.wantKeys(path, m.target.key)
	})
}

func TestAddingAKeyLosesNoOfflineKey(t *testing.T) {
	withMove(t, func(m *move) {
		path := m.sourceFile("shop")
		dataKey := strings.Repeat("k", esdk.KeySize)
		wrapped := []byte(m.run(0, "encrypt --raw --profile source --key shop", dataKey))
		message, err := esdk.SealShort(esdk.NewHeader(nil,
			esdk.WrappedKey{Provider: esdk.ProviderKMS, Info: m.source.key, Ciphertext: wrapped},
			esdk.WrappedKey{Provider: "safe", Info: "a", Ciphertext: []byte("b")},
		), []byte(dataKey), []byte("hello"))
		m.must(err)
		m.must(os.WriteFile(path, message, 0o600))
		m.leaves(1, addKey+"shop", path, "--drop-foreign-keys")
	})
}

func TestOneProfileForBothSidesProvesNothing(t *testing.T) {
	withMove(t, func(m *move) {
		const rewrap = "rewrap --profile source --from-profile source "
		m.leaves(2, rewrap+"--keep-other-keys --key shop", m.sourceFile("shop"), "own profile")
		m.run(2, rewrap+"--rows --check --region "+testkit.Region, "", "own profile")
		m.run(2, rewrap+"--rows --check --from-key shop --key shop", "", "own profile")
		m.run(2, rewrap+"--rows --check --key shop --from-key "+m.source.key, "", "the same key")
	})
}

func (s *side) refuse(operation, key string) {
	s.intercept(func(op string, in, _ obj) string {
		if op == operation && in["KeyId"] == key {
			return "AccessDeniedException"
		}
		return ""
	})
}

func TestRewrapKeepsTheKeysOfBothServices(t *testing.T) {
	withMove(t, func(m *move) {
		escrow := m.source.newKey("escrow")
		second := m.target.newKey("second")
		path := m.sourceFile("shop --key escrow")
		m.leaves(1, addKey+"shop --from-key shop", m.sourceFile("escrow"), escrow)
		m.leaves(1, addKey+"shop --from-account 999999999999", path, escrow)
		m.leaves(1, addKey+"shop --context app=other", path, "wrong encryption context")
		m.source.refuse("Encrypt", escrow)
		m.leaves(1, addKey+"shop", path, "keeping the key "+escrow, "no permission")
		m.source.intercept(nil)

		m.run(0, addKey+"shop --from-key shop "+path, "")
		m.run(0, addKey+"second "+path, "")
		m.wantKeys(path, m.source.key, escrow, m.target.key, second)
		for _, opener := range []string{"source --key shop", "source --key escrow", "target --key shop", "target --key second"} {
			m.equal(m.run(0, "decrypt "+path+" --profile "+opener, ""), "hello")
		}

		m.must(os.Truncate(path, int64(len(m.read(path))-1)))
		m.leaves(1, addKey+"shop", path, "could not be verified")
	})
}
