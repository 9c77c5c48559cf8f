package deptest_test

import (
	"go/version"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// minimumGo is the oldest Go that builds kmsd. "go get" raises it when a dependency needs a newer one.
const minimumGo = "1.27.0"

func TestModulesRequireNoNewerGo(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"go.mod", "test/clients/go.mod", "test/files/go.mod"} {
		got := regexp.MustCompile(`(?m)^(?:go|toolchain) .*`).FindAllString(manual.Read(t, name), -1)
		if len(got) != 1 || got[0] != "go "+minimumGo {
			t.Errorf("%s has %q, want only go %s", name, got, minimumGo)
		}
	}
}

// Without GOTOOLCHAIN, an older Go downloads exactly minimumGo, which lacks later security fixes.
func TestInstallationNamesPatchedGo(t *testing.T) {
	t.Parallel()
	match := regexp.MustCompile(`GOTOOLCHAIN=(\S+) make build`).FindStringSubmatch(manual.Read(t, manual.Install))
	if match == nil || version.Compare(match[1], "go"+minimumGo) <= 0 {
		t.Errorf("the installation page has %q, want a Go after %s", match, minimumGo)
	}
}

// A version without a patch number selects the newest patch release, which has the security fixes.
func TestBuildsUseNewestPatchRelease(t *testing.T) {
	t.Parallel()
	want := minimumGo[:strings.LastIndexByte(minimumGo, '.')]
	for _, name := range []string{"Dockerfile", "deploy/package/release", ".github/workflows/ci.yaml", ".github/workflows/release.yaml"} {
		text := manual.Read(t, name)
		matches := regexp.MustCompile(`(?:golang:| go@|go-version: "?)([\d.]+)`).FindAllStringSubmatch(text, -1)
		if matches == nil {
			t.Errorf("%s names no Go version", name)
		}
		for _, match := range matches {
			if match[1] != want {
				t.Errorf("%s uses Go %s, want %s", name, match[1], want)
			}
		}
		if strings.Count(text, "check-latest: true") < strings.Count(text, "actions/setup-go") {
			t.Errorf("%s has setup-go without check-latest, which may use an old patch release", name)
		}
	}
}
