//go:build softhsm

package pkcs11_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

const softHSM = "/usr/lib/softhsm/libsofthsm2.so"

// A token is a SoftHSM token whose files are in a test directory.
type token struct {
	t       *testing.T
	dir     string // of the tokens
	config  string
	pinFile string
	program string // kmsd-pkcs11
}

func newToken(t *testing.T) *token {
	t.Helper()
	at := t.TempDir()
	k := &token{t, filepath.Join(at, "tokens"), filepath.Join(at, "softhsm2.conf"), filepath.Join(at, "pin"), filepath.Join(at, pkcs11.Program)}
	t.Setenv("SOFTHSM2_CONF", k.config)
	if err := os.Mkdir(k.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	k.configure("")
	k.writePIN("123456")
	t.Setenv("CGO_ENABLED", "0") // as it is released
	testhost.DisableCache()
	k.tool("go", "build", "-o", k.program, "github.com/kmsd/kmsd/cmd/kmsd-pkcs11")
	k.tool("softhsm2-util", "--init-token", "--free", "--label", "kmsd test", "--pin", "123456", "--so-pin", "654321")
	return k
}

func (k *token) write(path, text string) {
	k.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		k.t.Fatal(err)
	}
}

func (k *token) configure(more string) {
	k.write(k.config, "directories.tokendir = "+k.dir+"\n"+more)
}

func (k *token) writePIN(pin string) { k.write(k.pinFile, pin+"\n") }

func (k *token) tool(name string, args ...string) string {
	k.t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		k.t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// keys runs pkcs11-tool as the token's user.
func (k *token) keys(args ...string) string {
	k.t.Helper()
	return k.tool("pkcs11-tool", append([]string{"--module", softHSM, "--token-label", "kmsd test", "--login", "--pin", "123456"}, args...)...)
}

// seal opens a new seal, as another process would.
func (k *token) seal(key string, create bool) seal.Sealer {
	k.t.Helper()
	s, err := pkcs11.Open("token=kmsd%20test;"+key+"?module-path="+softHSM+"&pin-source=file:"+k.pinFile, k.program, create)
	if err != nil {
		k.t.Fatal(err)
	}
	return s
}

var (
	rootKey = []byte("ThisIsThePlantedSecretOf32Bytes!")
	node    = seal.Binding{Purpose: "cluster/node"}
)

func (k *token) seals(s seal.Sealer) []byte {
	k.t.Helper()
	sealed, err := s.Seal(k.t.Context(), rootKey, node)
	if err != nil {
		k.t.Fatal(err)
	}
	return sealed
}

func (k *token) opens(s seal.Sealer, sealed []byte) {
	k.t.Helper()
	if got, err := s.Open(k.t.Context(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
		k.t.Errorf("got %q, %v", got, err)
	}
}

// refuses checks that Open fails with the given text, and whether the error is temporary.
func (k *token) refuses(s seal.Sealer, sealed []byte, waits bool, text string) {
	k.t.Helper()
	got, err := s.Open(k.t.Context(), sealed, node)
	if got != nil || err == nil || errors.Is(err, seal.ErrUnavailable) != waits || !strings.Contains(err.Error(), text) {
		k.t.Errorf("got %q, %v; want %q and to wait: %t", got, err, text, waits)
	}
}

// TestModule generates a key in an HSM, and seals and opens with it. Each kind of HSM failure must
// report whether to retry.
func TestModule(t *testing.T) {
	k := newToken(t)
	const name = "object=kmsd-seal"
	if _, err := k.seal(name, false).Seal(t.Context(), rootKey, node); err == nil || !strings.Contains(err.Error(), "no AES key") {
		t.Errorf("a key that nobody made: got %v", err)
	}
	sealed := k.seals(k.seal(name, true))
	k.opens(k.seal(name, false), k.seals(k.seal(name, true)))
	k.opens(k.seal(name, false), sealed)
	list := k.keys("--list-objects", "--type", "secrkey")
	if strings.Count(list, "kmsd-seal") != 1 || !strings.Contains(list, "AES length 32") || !strings.Contains(list, "never extractable") ||
		!strings.Contains(list, "always sensitive") || strings.Contains(list, "wrap") {
		t.Errorf("the module has\n%s", list)
	}

	if err := os.Rename(k.dir, k.dir+".away"); err != nil {
		t.Fatal(err)
	}
	k.refuses(k.seal(name, false), sealed, true, "")
	if err := os.Rename(k.dir+".away", k.dir); err != nil {
		t.Fatal(err)
	}

	k.keys("--keygen", "--key-type", "AES:32", "--label", "another", "--id", "a1ff")
	k.refuses(k.seal("id=%a1%ff", false), sealed, false, "a different key")
	k.opens(k.seal("id=%a1%ff", false), k.seals(k.seal("id=%a1%ff", false)))
	k.keys("--keygen", "--key-type", "AES:32", "--label", "kmsd-seal", "--id", "a2")
	k.opens(k.seal(name, false), sealed) // by the right one of two keys
	k.keys("--delete-object", "--type", "secrkey", "--id", "a2")
	k.opens(k.seal(name, false), sealed)
}

// TestRefusedPINIsTriedOnce matters because most HSMs lock after a few wrong PINs.
func TestRefusedPINIsTriedOnce(t *testing.T) {
	k := newToken(t)
	sealed := k.seals(k.seal("object=kmsd-seal", true))
	k.writePIN("1234567")
	s := k.seal("object=kmsd-seal", false)
	k.refuses(s, sealed, true, "CKR_PIN_INCORRECT")
	k.refuses(s, sealed, true, "not be tried again")
	k.writePIN("123456")
	k.opens(s, sealed)
}

// TestModuleWithoutGCM simulates the many small HSMs that lack GCM.
func TestModuleWithoutGCM(t *testing.T) {
	k := newToken(t)
	k.configure("slots.mechanisms = CKM_AES_KEY_GEN,CKM_AES_CBC\n")
	sealed := k.seals(k.seal("object=kmsd-seal", true))
	k.opens(k.seal("object=kmsd-seal", false), sealed)
	k.configure("")
	k.opens(k.seal("object=kmsd-seal", false), sealed)
	k.keys("--keygen", "--key-type", "AES:32", "--label", "another")
	k.refuses(k.seal("object=another", false), sealed, false, "configure the key that it was sealed with")
}
