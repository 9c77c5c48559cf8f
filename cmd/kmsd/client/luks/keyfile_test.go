package luks

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestKeyFile(t *testing.T) {
	t.Parallel()
	f, dir := newFake(), t.TempDir()
	file := KeyFile{Path: filepath.Join(dir, "tank.key"), Name: "tank", KMS: f}
	f.refusals[keyB] = errInjected
	_, err := file.Create(t.Context(), keyB)
	wantError(t, err, "injected")
	_, err = file.Create(t.Context(), keyA)
	must(t, err)
	key, err := file.Key(t.Context())
	if err != nil || !regexp.MustCompile(`^[0-9a-f]{64}$`).Match(key) {
		t.Fatalf("got %q, %v", key, err)
	}

	_, err = file.Create(t.Context(), keyA)
	wantError(t, err, "already exists")
	if again, err := file.Key(t.Context()); err != nil || string(again) != string(key) {
		t.Errorf("the key changed: %v", err)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("the directory has %v, %v", names, err)
	}

	file.Name = "other"
	_, err = file.Key(t.Context())
	wantError(t, err, "invalid ciphertext")
	must(t, os.WriteFile(file.Path, []byte("{}"), 0o600))
	_, err = file.Key(t.Context())
	wantError(t, err, "not a key file")
}
