package secretfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto/seal/secretfile"
)

// Never change a golden file: a node whose passphrase is saved in that way would no longer unseal.
func TestGoldenFiles(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("testdata/*.in")
	if err != nil || len(paths) < 14 {
		t.Fatalf("got the files %q, %v", paths, err)
	}
	for _, path := range paths {
		data, dataErr := os.ReadFile(path)
		want, wantErr := os.ReadFile(strings.TrimSuffix(path, ".in") + ".golden")
		if err := errors.Join(dataErr, wantErr); err != nil {
			t.Fatal(err)
		}
		if got := secretfile.Decode(data); got != string(want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestLinesKeepWhiteSpace(t *testing.T) {
	t.Parallel()
	want := []string{" a\t", "b\r", "c\rd"}
	if got := secretfile.Lines([]byte("\n \r\n a\t\r\nb\r\r\nc\rd")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
