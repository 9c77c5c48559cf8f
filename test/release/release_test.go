//go:build slow

package release_test

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/licensetest"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// platform is the one for which the tests build a release, beside the Windows client.
const platform = "linux/amd64"

// release builds a release of the commit that is checked out, as "make release" does, and
// returns its files by name.
func release(t *testing.T, env ...string) (dir string, files []string) {
	t.Helper()
	dir = t.TempDir()
	env = append(env, "GOTOOLCHAIN=local") // another Go would compile everything again
	command(t, root, env, "deploy/package/release", dir, platform, "windows/amd64")
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir, files
}

// TestRelease checks the files of one release, and installs and removes its packages, which requires
// root on Debian. A full run builds the release twice.
func TestRelease(t *testing.T) {
	dir, files := release(t, "TZ=America/Lima")
	if len(files) != 10 {
		t.Fatalf("the release has the files %q, want two programs, their SBOMs and licenses, two packages, a zip with its SBOM, and their sums", files)
	}
	checkFiles(t, dir, files)
	checkZip(t, dir, files)
	checkPackages(t, dir, files)
	if sweep.Full() {
		checkReproducible(t, dir, files)
	}
}

// checkReproducible builds the same commit again, in another place and time zone.
func checkReproducible(t *testing.T, first string, files []string) {
	second, again := release(t, "TZ=Asia/Tokyo")
	if !slices.Equal(files, again) {
		t.Fatalf("the releases have the files\n%q and\n%q", files, again)
	}
	for _, name := range files {
		if read(t, filepath.Join(first, name)) != read(t, filepath.Join(second, name)) {
			t.Errorf("%s has other bytes when it is built again", name)
		}
	}
}

func checkFiles(t *testing.T, dir string, files []string) {
	command(t, dir, nil, "sha256sum", "--check", "--strict", "SHA256SUMS")
	if got := strings.Count(read(t, filepath.Join(dir, "SHA256SUMS")), "\n"); got != len(files)-1 {
		t.Errorf("SHA256SUMS has %d files, want %d", got, len(files)-1)
	}
	program := files[slices.IndexFunc(files, func(name string) bool {
		return strings.HasPrefix(name, "kmsd_") && strings.HasSuffix(name, "_linux_amd64")
	})]
	commit := strings.TrimSpace(command(t, root, nil, "git", "rev-parse", "HEAD"))
	if got := command(t, dir, nil, "./"+program, "version"); !strings.HasSuffix(got, " "+runtime.Version()+" "+platform+" commit "+commit+"\n") {
		t.Errorf("the program says %q, want %s and the commit %s", got, runtime.Version(), commit)
	}
	checkSBOM(t, filepath.Join(dir, program+".cdx.json"), "github.com/hashicorp/raft", "github.com/fxamacker/cbor/v2")
	licensetest.Check(t, filepath.Join(dir, program+".licenses.txt"), filepath.Join(dir, program))
}

// checkZip checks the Windows client, without running it.
func checkZip(t *testing.T, dir string, files []string) {
	name := files[slices.IndexFunc(files, func(name string) bool { return strings.HasSuffix(name, "_windows_amd64.zip") })]
	archive, err := zip.OpenReader(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	unpacked := t.TempDir()
	if err := os.CopyFS(unpacked, archive); err != nil {
		t.Fatal(err)
	}
	if got := command(t, unpacked, nil, "go", "version", "-m", "kmsd.exe"); !strings.Contains(got, "GOOS=windows") || !strings.Contains(got, "vcs.modified=false") {
		t.Errorf("kmsd.exe is not a build of the commit for Windows:\n%s", got)
	}
	checkSBOM(t, filepath.Join(dir, strings.TrimSuffix(name, ".zip")+".cdx.json"), "github.com/alecthomas/kong")
	licensetest.Check(t, filepath.Join(unpacked, "licenses.txt"), filepath.Join(unpacked, "kmsd.exe"))
}

// checkSBOM checks that the SBOM lists the modules from go.mod that the program is known to
// contain, with their versions.
func checkSBOM(t *testing.T, path string, modules ...string) {
	t.Helper()
	var sbom struct {
		Components []struct{ Name, Version string }
	}
	if err := json.Unmarshal([]byte(read(t, path)), &sbom); err != nil {
		t.Fatal(err)
	}
	listed := map[string]string{}
	for _, c := range sbom.Components {
		listed[c.Name] = c.Version
	}
	for _, module := range modules {
		if want := strings.TrimSpace(command(t, root, nil, "go", "list", "-m", "-f", "{{.Version}}", module)); listed[module] != want {
			t.Errorf("the SBOM has %s %q, want %s", module, listed[module], want)
		}
	}
	if listed["std"] == "" {
		t.Error("the SBOM lacks Go's standard library")
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
