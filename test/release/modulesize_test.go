//go:build slow

package release_test

import (
	"os"
	"path/filepath"
	"testing"
)

// TestModuleSize limits the archive that "go install" downloads from a module proxy.
func TestModuleSize(t *testing.T) {
	t.Parallel()
	const limit = 10_000_000
	dir, cache := t.TempDir(), t.TempDir()
	repository, version := releasedRepository(t, dir)
	command(t, dir, []string{
		"GOMODCACHE=" + cache, "GOFLAGS=-modcacherw", "GOPROXY=direct", "GOSUMDB=off", "GOTOOLCHAIN=local",
		"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
	}, "go", "mod", "download", module+"@"+version)
	zip, err := os.Stat(filepath.Join(cache, "cache", "download", module, "@v", version+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the module has %d bytes", zip.Size())
	if zip.Size() >= limit {
		t.Errorf("want less than %d bytes: exclude large test data with a go.mod in its folder", limit)
	}
}
