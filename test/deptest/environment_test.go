package deptest_test

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

const (
	sdkConfig = "github.com/aws/aws-sdk-go-v2/config"
	testhost  = module + "/test/kit/testhost"
)

// An importGraph has the imports of each package's files, without its tests.
type importGraph map[string][]string

// reaches reports whether one of the imports is the target, or depends on it.
func (g importGraph) reaches(imports []string, target string) bool {
	seen := map[string]bool{}
	var visit func(pkg string) bool
	visit = func(pkg string) bool {
		if seen[pkg] {
			return false
		}
		seen[pkg] = true
		return pkg == target || slices.ContainsFunc(g[pkg], visit)
	}
	return slices.ContainsFunc(imports, visit)
}

// A testGroup is the test files of a package that are built under the same condition.
type testGroup struct{ pkg, constraint string }

var buildLine = regexp.MustCompile(`(?m)^//go:build .*`)

func constraintOf(t *testing.T, file string) string {
	constraint := buildLine.FindString(manual.Read(t, file))
	if strings.HasSuffix(file, "_linux_test.go") {
		constraint += " on Linux"
	}
	return constraint
}

// The SDK reads the real environment and home directory, whatever a test gives to a command.
func TestTestsThatCanLoadAWSSettingsResetThem(t *testing.T) {
	t.Parallel()
	files := goFiles(t)
	for _, nested := range []string{"test/clients", "test/files"} {
		paths, _ := filepath.Glob(filepath.Join(root, nested, "*.go"))
		for _, file := range paths {
			files = append(files, path.Join(nested, filepath.Base(file)))
		}
	}
	graph := importGraph{}
	tests := map[testGroup][]string{}
	for _, file := range files {
		pkg := path.Join(module, path.Dir(file))
		if strings.HasSuffix(file, "_test.go") {
			group := testGroup{pkg, constraintOf(t, file)}
			tests[group] = append(tests[group], importsOf(t, file)...)
		} else {
			graph[pkg] = append(graph[pkg], importsOf(t, file)...)
		}
	}
	checked := 0
	for group, own := range tests {
		imports := slices.Concat(own, tests[testGroup{pkg: group.pkg}], []string{group.pkg})
		if !graph.reaches(imports, sdkConfig) {
			continue
		}
		checked++
		if !graph.reaches(imports, testhost) {
			t.Errorf("the tests %v can load the developer's AWS settings: add import _ %q", group, testhost)
		}
	}
	if checked == 0 {
		t.Error("no test imports", sdkConfig)
	}
}
