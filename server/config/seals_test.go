package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSealFollowsLinks hides the key file in the data directory behind a link.
func TestSealFollowsLinks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	data, link := filepath.Join(dir, "data"), filepath.Join(dir, "link")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	c := Config{Data: data, Seal: "file:" + filepath.Join(link, "below", "seal.key")}
	if err := c.validateSeal(); err == nil || !strings.Contains(err.Error(), "outside the data directory") {
		t.Errorf("got %v", err)
	}
	c.Seal = "file:" + filepath.Join(dir, "seal.key")
	if err := c.validateSeal(); err != nil {
		t.Error(err)
	}
	if same, err := c.SealOnDataDisk(); err != nil || !same {
		t.Errorf("one temporary directory: on the same disk %t, %v", same, err)
	}
	c.Data = "/dev/nonexistent" // its own file system, also on macOS
	if same, err := c.SealOnDataDisk(); err != nil || same {
		t.Errorf("/dev: on the same disk %t, %v", same, err)
	}
}
