package seal_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var (
	rootKey = []byte("ThisIsThePlantedSecretOf32Bytes!")
	node    = seal.Binding{Purpose: "cluster/node"}
)

func createFile(t *testing.T) (*seal.File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "seal.key")
	f, err := seal.CreateFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return f, path
}

func sealers(t *testing.T) map[string]seal.Sealer {
	f, _ := createFile(t)
	return map[string]seal.Sealer{"memory": seal.NewMemory(), "file": f, "remote": seal.NewRemote("remote", &keyService{Memory: *seal.NewMemory()})}
}

// A keyService wraps keys in this process.
type keyService struct {
	seal.Memory
	err  error // of all calls
	keys [][]byte
}

func (k *keyService) NewKey(ctx context.Context, b seal.Binding) (key, wrapped []byte, err error) {
	key = []byte(rand.Text() + rand.Text())[:32]
	k.keys = append(k.keys, key)
	wrapped, err = k.Seal(ctx, key, b)
	return key, wrapped, errors.Join(k.err, err)
}

func (k *keyService) OpenKey(ctx context.Context, wrapped []byte, b seal.Binding) ([]byte, error) {
	if k.err != nil {
		return nil, k.err
	}
	key, err := k.Open(ctx, wrapped, b)
	k.keys = append(k.keys, key)
	return key, err
}

// TestRemoteKeepsNoKey looks at the service's keys after they were used, and at errors.
func TestRemoteKeepsNoKey(t *testing.T) {
	t.Parallel()
	service := &keyService{Memory: *seal.NewMemory()}
	remote := seal.NewRemote("remote", service)
	sealed := sealRoot(t, remote)
	if got, err := remote.Open(t.Context(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
		t.Fatalf("got %q, %v", got, err)
	}
	for _, key := range service.keys {
		if !bytes.Equal(key, make([]byte, 32)) {
			t.Errorf("a key was not wiped: %x", key)
		}
	}
	service.err = fmt.Errorf("no route: %w", seal.ErrUnavailable)
	if _, err := remote.Open(t.Context(), sealed, node); !errors.Is(err, seal.ErrUnavailable) {
		t.Errorf("Open: got %v", err)
	}
	if _, err := remote.Seal(t.Context(), rootKey, node); !errors.Is(err, seal.ErrUnavailable) {
		t.Errorf("Seal: got %v", err)
	}
	// The service is not called for another seal's data.
	if _, err := remote.Open(t.Context(), sealRoot(t, seal.NewMemory()), node); err == nil || errors.Is(err, seal.ErrUnavailable) {
		t.Errorf("another kind: got %v", err)
	}
}

func sealRoot(t *testing.T, s seal.Sealer) []byte {
	t.Helper()
	sealed, err := s.Seal(context.Background(), rootKey, node)
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

// wantRefusal checks that sealed does not open, and that the error has all words
// and discloses no key.
func wantRefusal(t *testing.T, s seal.Sealer, sealed []byte, b seal.Binding, words ...string) {
	t.Helper()
	got, err := s.Open(context.Background(), sealed, b)
	if got != nil || err == nil {
		t.Errorf("opened: %q, %v", got, err)
		return
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("the error %q lacks %q", err, word)
		}
	}
}

func TestSealRoundTrip(t *testing.T) {
	t.Parallel()
	for kind, s := range sealers(t) {
		if s.Kind() != kind {
			t.Errorf("kind %s, want %s", s.Kind(), kind)
		}
		sealed := sealRoot(t, s)
		if bytes.Contains(sealed, rootKey[:8]) || bytes.Equal(sealed, sealRoot(t, s)) {
			t.Errorf("%s: in clear, or not randomised", kind)
		}
		got, err := s.Open(context.Background(), sealed, node)
		if err != nil || !bytes.Equal(got, rootKey) {
			t.Errorf("%s: got %q, %v", kind, got, err)
		}
		if _, err := s.Seal(context.Background(), make([]byte, 1024), node); err == nil {
			t.Errorf("%s: 1,024 bytes were sealed", kind)
		}
	}
}

func TestSealRefusesEverythingElse(t *testing.T) {
	t.Parallel()
	for kind, s := range sealers(t) {
		sealed := sealRoot(t, s)
		wantRefusal(t, s, sealed, seal.Binding{Purpose: "cluster/other"}, "another node")
		wantRefusal(t, s, sealed, seal.Binding{}, "another node")
		wantRefusal(t, s, append(bytes.Clone(sealed), 0), node)
		wantRefusal(t, s, append(bytes.Clone(sealed), make([]byte, 1024)...), node, "too long")
		// The border between the two parts of the associated data is bound.
		moved := seal.Binding{Purpose: string(sealed[len(sealed)-1:]) + node.Purpose}
		wantRefusal(t, s, sealed[:len(sealed)-1], moved)
		for at := range sealed {
			changed := bytes.Clone(sealed)
			changed[at] ^= 1 << (at % 8)
			wantRefusal(t, s, changed, node)
			wantRefusal(t, s, sealed[:at], node)
		}
		if _, err := s.Open(context.Background(), sealed, node); err != nil {
			t.Errorf("%s: the control does not open: %v", kind, err)
		}
	}
}

func TestWrongSealSaysSo(t *testing.T) {
	t.Parallel()
	file, path := createFile(t)
	other, _ := createFile(t)
	wantRefusal(t, other, sealRoot(t, file), node, "sealed with the file seal's key", "configure the key")
	wantRefusal(t, seal.NewMemory(), sealRoot(t, file), node, `sealed by a "file" seal`, `a "memory" seal is configured`)
	wantRefusal(t, file, []byte("something else entirely"), node, "not a sealed root key")

	key, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = other.Open(context.Background(), sealRoot(t, file), node)
	for _, verb := range []string{"%v", "%+v", "%#v", "%x", "%s", "%d"} {
		for _, value := range []any{err, file, *file} {
			text := fmt.Sprintf(verb, value)
			if strings.Contains(text, hex.EncodeToString(key)) || strings.Contains(text, strings.Trim(fmt.Sprint(key), "[]")) {
				t.Errorf("the seal's key leaks with %s: %s", verb, text)
			}
		}
	}
}

func TestFileSurvivesReopening(t *testing.T) {
	t.Parallel()
	file, path := createFile(t)
	sealed := sealRoot(t, file)
	again, err := seal.OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := again.Open(context.Background(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
		t.Errorf("got %q, %v", got, err)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o600 || info.Size() != 32 {
		t.Errorf("mode %v, size %d, %v; want 0600 and 32", info.Mode(), info.Size(), err)
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 1 {
		t.Errorf("left over beside the key: %v, %v", entries, err)
	}
}

func TestCreateFileKeepsWhatIsThere(t *testing.T) {
	t.Parallel()
	_, path := createFile(t)
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := seal.CreateFile(path); !errors.Is(err, fs.ErrExist) || !strings.Contains(err.Error(), "already exists: use it") {
		t.Errorf("got %v", err)
	}
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the key changed: %v", err)
	}
	if _, err := seal.CreateFile(filepath.Join(t.TempDir(), "missing", "seal.key")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no directory: %v", err)
	}
}

func TestOpenFileRefuses(t *testing.T) {
	t.Parallel()
	write := func(size int, mode fs.FileMode) string {
		path := filepath.Join(t.TempDir(), "seal.key")
		if err := os.WriteFile(path, bytes.Repeat([]byte{1}, size), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, mode := range []fs.FileMode{0o640, 0o604, 0o660, 0o644, 0o602, 0o610, 0o601} {
		if _, err := seal.OpenFile(write(32, mode)); !errors.Is(err, durable.ErrNotPrivate) || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("mode %04o: got %v", mode, err)
		}
	}
	for _, size := range []int{0, 31, 33, 4096} {
		if _, err := seal.OpenFile(write(size, 0o600)); err == nil || !strings.Contains(err.Error(), "backup") {
			t.Errorf("%d bytes: got %v", size, err)
		}
	}
	if _, err := seal.OpenFile(filepath.Join(t.TempDir(), "none")); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "backup") {
		t.Errorf("no file: got %v", err)
	}
	if _, err := seal.OpenFile(t.TempDir()); !errors.Is(err, durable.ErrNotPrivate) {
		t.Errorf("a directory: got %v", err)
	}
	if _, err := seal.OpenFile(write(32, 0o400)); err != nil {
		t.Errorf("mode 0400: %v", err)
	}
}

// TestCredentialIsTheSameKey reads the key where systemd has put it, with the mode that
// systemd 254 gives it for a unit with a user of its own.
func TestCredentialIsTheSameKey(t *testing.T) {
	t.Parallel()
	file, path := createFile(t)
	key, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	given := func(key []byte) string {
		path := filepath.Join(t.TempDir(), "kmsd-seal")
		if err := os.WriteFile(path, key, 0o440); err != nil {
			t.Fatal(err)
		}
		return path
	}
	credential, err := seal.OpenCredential(given(key))
	if err != nil {
		t.Fatal(err)
	}
	if credential.Kind() != "credential" {
		t.Errorf("kind %s", credential.Kind())
	}
	for _, pair := range [][2]seal.Sealer{{file, credential}, {credential, file}, {credential, credential}} {
		if got, err := pair[1].Open(t.Context(), sealRoot(t, pair[0]), node); err != nil || !bytes.Equal(got, rootKey) {
			t.Errorf("%s to %s: got %q, %v", pair[0].Kind(), pair[1].Kind(), got, err)
		}
	}
	for _, wrong := range [][]byte{nil, key[1:], append(key, '\n'), make([]byte, 4096)} {
		if _, err := seal.OpenCredential(given(wrong)); err == nil || !strings.Contains(err.Error(), "32 bytes") {
			t.Errorf("%d bytes: got %v", len(wrong), err)
		}
	}
	if _, err := seal.OpenCredential(filepath.Join(t.TempDir(), "kmsd-seal")); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "LoadCredentialEncrypted=kmsd-seal:") {
		t.Errorf("no credential: got %v", err)
	}
}

// goldenSealed was sealed by version 1 of the format with the key "0123…" below.
const goldenSealed = "4b4d5344524f4f54010466696c6569b7810fb5c8621964f89d4f3b48bdcf2ba97f95811d9f33baf19db92cd0b3a96f75" +
	"7b336171d08c7d61a1274c033c902e998033e22ee2a33f8aea6de2da53fcf9152b48"

func TestGoldenSealedRoot(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "seal.key")
	if err := durable.CreateFile(path, []byte("0123456789abcdef0123456789ABCDEF")); err != nil {
		t.Fatal(err)
	}
	s, err := seal.OpenFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := hex.DecodeString(goldenSealed)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Open(context.Background(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
		t.Errorf("got %q, %v", got, err)
	}
}

// goldenPassphrase was sealed outside of kmsd, by Python's hashlib and cryptography, with the
// passphrase "correct horse battery staple".
const goldenPassphrase = "4b4d5344524f4f54010a70617373706872617365de435fcd3dfe1bde6465666768696a6b6c6d6e6f92fdcdbe24a5ee908f334891e0" +
	"0a078b31349c4b005e7c5e4b268f866c3138d157deb17973cfa627bd8325c3c327288e01000102030405060708090a0b0c0d0e0f0011"

func withPassphrase(text string) *seal.Remote {
	return seal.NewPassphrase(func(context.Context) (seal.Passphrase, error) { return seal.Passphrase{Text: []byte(text)}, nil })
}

// TestPassphraseOfAFile opens what was sealed with a passphrase as it stands in a file, and
// seals with the text alone.
func TestPassphraseOfAFile(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const text = "correct horse battery staple"
	file := seal.NewPassphrase(func(context.Context) (seal.Passphrase, error) {
		return seal.Passphrase{Text: []byte(text), Raw: []byte(text + "\r")}, nil
	})
	for _, before := range []*seal.Remote{withPassphrase(text + "\r"), withPassphrase(text)} {
		if got, err := file.Open(t.Context(), sealRoot(t, before), node); err != nil || !bytes.Equal(got, rootKey) {
			t.Errorf("got %q, %v", got, err)
		}
	}
	sealed := sealRoot(t, file)
	if got, err := withPassphrase(text).Open(t.Context(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPassphrase(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	right := withPassphrase("correct horse battery staple")
	golden, err := hex.DecodeString(goldenPassphrase)
	if err != nil {
		t.Fatal(err)
	}
	for _, sealed := range [][]byte{golden, sealRoot(t, right)} {
		if got, err := right.Open(t.Context(), sealed, node); err != nil || !bytes.Equal(got, rootKey) {
			t.Errorf("got %q, %v", got, err)
		}
		wantRefusal(t, withPassphrase("correct horse battery stapler"), sealed, node, "wrong passphrase", "passphrase seal's key")
	}
	wantRefusal(t, right, append(golden[:len(golden)-19:len(golden)-19], append([]byte{2}, golden[len(golden)-18:]...)...), node, "does not support")
	if _, err := withPassphrase("correct horse").Seal(t.Context(), rootKey, node); err == nil || !strings.Contains(err.Error(), "shorter than 20") {
		t.Errorf("a short passphrase: got %v", err)
	}
}
