// Package licensetest checks the file of licenses that is distributed with a program.
//
// Trust: only tests use it, on programs that they built.
package licensetest

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var legalFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)(\.txt|\.md)?$`)

// Check fails the test unless a file has the licenses and notices of kmsd, its console, Go, and every
// module that the linker recorded in the program.
func Check(t testing.TB, file, program string) {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	if len(info.Deps) == 0 {
		t.Fatalf("%s names no modules", program)
	}
	text := read(t, file)
	checkComponent(t, text, "kmsd", manual.Path(t, "."))
	checkComponent(t, text, info.GoVersion, goOutput(t, "env", "GOROOT"))
	for _, module := range info.Deps {
		dir := goOutput(t, "list", "-m", "-f", "{{.Dir}}", module.Path)
		checkComponent(t, text, module.Path+"@"+module.Version, dir)
	}
	if !strings.Contains(text, manual.Read(t, "server/console/dist/licenses.txt")) {
		t.Error("the licenses of the console's packages are missing")
	}
}

// checkComponent checks that text has each license and notice in dir, under the component's name.
func checkComponent(t testing.TB, text, component, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, entry := range entries {
		if !legalFile.MatchString(entry.Name()) {
			continue
		}
		found = true
		title := component + " " + entry.Name()
		if !strings.Contains(text, title+"\n\n"+read(t, filepath.Join(dir, entry.Name()))) {
			t.Errorf("%s is missing", title)
		}
	}
	if !found {
		t.Errorf("%s has no license in %s", component, dir)
	}
}

func goOutput(t testing.TB, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.TrimSpace(string(out))
}

func read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
