package deptest_test

import (
	"go/build"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A package with an in-package test file is a different package in its test binary. If its external
// tests import something that depends on it, Go compiles everything between the two a second time.
// "go list -test -deps" shows those copies, with the field ForTest.
//
// knownRecompiled lists the remaining cases: a package, and those that are compiled again for its tests.
var knownRecompiled = map[string]string{
	"service/kmipapi":    "service/adminapi/valuerestore server/operations test/kit/testkit",
	"server":             "test/kit/testcluster",
	"service/kmsapi":     "service/adminapi/valuerestore server/operations test/kit/testkit",
	"service/secretsapi": "service/adminapi/valuerestore server/operations test/kit/testkit",
	"service/ssmapi":     "service/adminapi/valuerestore server/operations test/kit/testkit",
	"service/trailapi":   "server/operations test/kit/testkit",
	"audit/search":       "service/auditquery",
	"audit/usage":        "test/kit/testusage",
	"iam/webidentity":    "test/kit/fakeissuer",
}

func TestNoPackageIsCompiledAgainForAnother(t *testing.T) {
	t.Parallel()
	found := findRecompiled(t)
	for tested, packages := range found {
		for _, pkg := range packages {
			if !slices.Contains(strings.Fields(knownRecompiled[tested]), pkg) {
				t.Errorf("%s is compiled again for the tests of %s: move the tests that depend on it "+
					"to their own folder, or remove the in-package test files", pkg, tested)
			}
		}
	}
	for tested, packages := range knownRecompiled {
		for pkg := range strings.FieldsSeq(packages) {
			if !slices.Contains(found[tested], pkg) {
				t.Errorf("%s is no longer compiled again for the tests of %s: remove it from knownRecompiled", pkg, tested)
			}
		}
	}
}

// findRecompiled returns, for each package, those that are compiled again for its tests. It reads the
// source, because "go list" would download missing libraries.
func findRecompiled(t *testing.T) map[string][]string {
	t.Helper()
	graph := importGraph{}
	testImports := map[string][]string{}
	hasInPackageTests := map[string]bool{}
	for _, file := range goFiles(t) {
		pkg := path.Dir(file)
		imports := ownImportsOf(t, file)
		switch {
		case !inDefaultBuild(t, file):
			continue
		case !strings.HasSuffix(file, "_test.go"):
			graph[pkg] = append(graph[pkg], imports...)
		case strings.HasSuffix(packageNameOf(t, file), "_test"):
			testImports[pkg] = append(testImports[pkg], imports...)
		default:
			hasInPackageTests[pkg] = true
		}
	}
	found := map[string][]string{}
	for tested := range hasInPackageTests {
		found[tested] = graph.between(testImports[tested], tested)
	}
	return found
}

// between returns the packages through which the imports depend on the target.
func (g importGraph) between(imports []string, target string) (packages []string) {
	for _, pkg := range slices.Sorted(maps.Keys(g)) {
		if g.reaches(imports, pkg) && g.reaches(g[pkg], target) {
			packages = append(packages, pkg)
		}
	}
	return packages
}

// inDefaultBuild reports whether a file is built without tags. The platform is fixed, so that the
// result does not depend on the machine.
func inDefaultBuild(t *testing.T, file string) bool {
	t.Helper()
	linux := build.Context{GOOS: "linux", GOARCH: "amd64", Compiler: "gc", ReleaseTags: build.Default.ReleaseTags}
	built, err := linux.MatchFile(filepath.Join(root, path.Dir(file)), path.Base(file))
	if err != nil {
		t.Fatal(err)
	}
	return built
}

// ownImportsOf returns a file's imports from this module, relative to the module.
func ownImportsOf(t *testing.T, file string) (own []string) {
	t.Helper()
	for _, imported := range importsOf(t, file) {
		if pkg, ours := strings.CutPrefix(imported, module+"/"); ours {
			own = append(own, pkg)
		}
	}
	return own
}

func packageNameOf(t *testing.T, file string) string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, file), nil, parser.PackageClauseOnly)
	if err != nil {
		t.Fatal(err)
	}
	return f.Name.Name
}
