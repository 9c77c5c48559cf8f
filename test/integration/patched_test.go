//go:build upgrade || keep

package integration_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// patched returns a flag for release that replaces a text in one source file of the commit. The
// cached sources stay as they are.
func patched(t *testing.T, commit, file, old, replacement string) (flag string) {
	t.Helper()
	original, err := filepath.EvalSymlinks(filepath.Join(sources(t, commit), file))
	must(t, "finding "+file, original, err)
	text, err := os.ReadFile(original)
	must(t, "reading "+file, text, err)
	if n := strings.Count(string(text), old); n != 1 {
		t.Fatalf("%s of %s has %q %d times, want once", file, commit, old, n)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "changed"), filepath.Join(dir, "overlay.json")
	must(t, "writing "+changed, 0, os.WriteFile(changed, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600))
	text, err = json.Marshal(map[string]any{"Replace": map[string]string{original: changed}})
	must(t, "encoding the overlay", text, err)
	must(t, "writing "+overlay, 0, os.WriteFile(overlay, text, 0o600))
	return "-overlay=" + overlay
}
