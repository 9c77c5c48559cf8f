//go:build slow

package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kmsd/kmsd/test/kit/licensetest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// checkPackagedLicenses checks the licenses of a package whose files are below dir.
func checkPackagedLicenses(t *testing.T, dir string) {
	t.Helper()
	for _, program := range []string{"kmsd", "kmsd-pkcs11"} {
		licensetest.Check(t, filepath.Join(dir, "usr/share/doc/kmsd/copyright"), filepath.Join(dir, "usr/bin", program))
	}
}

func TestLicensesRejectUnlicensedModule(t *testing.T) {
	t.Parallel()
	out, err := licensesWith(t, "NOTICE")
	if err == nil || !strings.Contains(out, "example.com/lib@v1.0.0 has no license file") {
		t.Errorf("got %v, want a failure that names the module:\n%s", err, out)
	}
}

func TestLicensesIncludeLinkedSubdirectories(t *testing.T) {
	t.Parallel()
	out, err := licensesWith(t, "COPYING", "copied/License.txt", "unused/LICENSE")
	if err != nil || !strings.Contains(out, "text of copied/License.txt") || strings.Contains(out, "unused/") {
		t.Errorf("got %v, want the license of the linked package and not of the other:\n%s", err, out)
	}
}

// licensesWith runs the script for a program whose only dependency has the named files.
func licensesWith(t *testing.T, names ...string) (string, error) {
	t.Helper()
	tree := fstest.MapFS{
		"LICENSE":                          {},
		"server/console/dist/licenses.txt": {},

		"go.mod":                {Data: []byte("module app\ngo 1.27\nrequire example.com/lib v1.0.0\nreplace example.com/lib => ./lib\n")},
		"cmd/app/main.go":       {Data: []byte(`package main; import _ "example.com/lib/copied/pkg"`)},
		"lib/go.mod":            {Data: []byte("module example.com/lib\n")},
		"lib/copied/pkg/pkg.go": {Data: []byte("package pkg")},
	}
	for _, name := range names {
		tree["lib/"+name] = &fstest.MapFile{Data: []byte("text of " + name)}
	}
	cmd := exec.CommandContext(t.Context(), manual.Path(t, "deploy/package/licenses"), "app")
	cmd.Dir = t.TempDir()
	if err := os.CopyFS(cmd.Dir, tree); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
