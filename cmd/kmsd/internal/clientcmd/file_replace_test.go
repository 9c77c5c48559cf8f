package clientcmd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestReplacementWithoutUnnamedFiles covers macOS, and file systems such as NFS.
func TestReplacementWithoutUnnamedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "out")
	for _, content := range []string{"committed", "abandoned"} {
		r, err := newReplacementWith(func(string) (*os.File, error) { return nil, errors.ErrUnsupported }, path)
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(r.tempPath); err != nil || info.Mode() != 0o600 {
			t.Errorf("the temporary file is %v, %v", info, err)
		}
		if _, err = r.Write([]byte(content)); err == nil && content == "committed" {
			err = r.commit(t.Context())
		}
		r.close()
		got, _ := os.ReadFile(path)
		if files, _ := os.ReadDir(dir); err != nil || string(got) != "committed" || len(files) != 1 {
			t.Errorf("%s: %v; the file has %q, and the directory %v", content, err, got, files)
		}
	}
}
