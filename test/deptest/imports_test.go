package deptest_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// module is the module's path.
const module = "github.com/kmsd/kmsd"

// root is the module's directory, relative to this one.
var root = filepath.Join("..", "..")

// goFiles returns the Go files of the module, whatever their build constraints,
// as slash-separated paths below root. Nested modules are not part of it.
func goFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && skipped(path) {
			return filepath.SkipDir
		}
		if !d.IsDir() && strings.HasSuffix(path, ".go") {
			rel, err := filepath.Rel(root, path)
			if err != nil {
				return err
			}
			files = append(files, filepath.ToSlash(rel))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// skipped reports whether the go tool also leaves dir out of "./...".
func skipped(dir string) bool {
	name := filepath.Base(dir)
	if strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || name == "testdata" {
		return true
	}
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

func importsOf(t *testing.T, file string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, filepath.FromSlash(file)), nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, spec := range f.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	return paths
}

// standard reports whether an import path is the standard library's: its first
// element has no dot.
func standard(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return !strings.Contains(first, ".")
}

func TestImports(t *testing.T) {
	t.Parallel()
	files := goFiles(t)
	for _, file := range files {
		pkg := "."
		if i := strings.LastIndexByte(file, '/'); i >= 0 {
			pkg = file[:i]
		}
		if layerOf(pkg) < 0 {
			t.Errorf("%s: package %s is in no layer", file, pkg)
			continue
		}
		test := strings.HasSuffix(file, "_test.go")
		for _, path := range importsOf(t, file) {
			inside, ours := strings.CutPrefix(path, module+"/")
			if standard(path) || pkg == "test/deptest" {
				continue // TestPinnedLibraries imports what it pins
			}
			if reason := allowed(pkg, inside, ours, test); reason != "" {
				t.Errorf("%s imports %s: %s", file, path, reason)
			}
		}
	}
	if len(files) < 50 {
		t.Errorf("found %d Go files, want the whole module", len(files))
	}
}

func TestLibrariesNamePackages(t *testing.T) {
	t.Parallel()
	for module, list := range libraries {
		for _, pkg := range list {
			if _, err := os.Stat(filepath.Join(root, pkg)); err != nil {
				t.Errorf("%s: %v", module, err)
			}
		}
	}
}

func TestRules(t *testing.T) {
	t.Parallel()
	const code, test = false, true
	const yes, no = true, false
	for _, tc := range []struct {
		pkg, path  string
		test, want bool
	}{
		{"fsm", "internal/awstypes", code, yes},
		{"fsm", "crypto", code, no},
		{"fsm", "crypto", test, no},
		{"internal/awstypes", "wire", code, no},
		{"wire/kms", "wire", code, yes},
		{"wire/kms", "fsm", code, no},
		{"iam", "crypto", code, no},
		{"httpapi", "service", code, yes},
		{"httpapi", "fsm", code, no},
		{"httpapi", "fsm", test, yes},
		{"httpapi", "cluster", code, no},
		{"service", "cluster", code, no},
		{"service", "httpapi", code, no},
		{"service", "service/kmsapi", code, no},
		{"service/kmsapi", "service", code, yes},
		{"service", "test/kit/testkit", code, no},
		{"service", "test/kit/testkit", test, yes},
		{"cluster", "service", code, no},
		{"cmd/kmsd/internal/encryptcmd", "service", code, no},
		{"cmd/kmsd", "cluster", test, yes},
		{"cmd/kmsd/internal/nodecmd", "cluster", code, yes},
		{"cmd/kmsd/internal/nodecmd", "test/kit/testkit", code, no},
		{"server", "cmd/kmsd", code, no},
		{"cmd/kmsd/client/luks", "server", code, no},
		{"service", "server", code, no},
		{"cluster/lease", "cluster/peernet", code, no},
		{"cluster", "cluster/internal/clocks", code, yes},
		{"cluster/internal/clocks", "cluster/lease", code, yes},
		{"cluster/internal/clocks", "cluster/peernet", code, no},
		{"cluster/internal/outage", "internal/sys/durable", code, no},
		{"newcomer", "internal/awstypes", code, no},
		{"fsm", "newcomer", code, no},
		{"cluster", "github.com/hashicorp/raft", code, yes},
		{"cluster/raftstore", "github.com/hashicorp/raft-boltdb/v2", code, yes},
		{"cluster", "github.com/hashicorp/raft-boltdb/v2", code, no},
		{"service", "github.com/hashicorp/raft", code, no},
		{"service", "github.com/hashicorp/raft", test, yes},
		{"crypto/seal", "github.com/aws/aws-sdk-go-v2/service/kms", code, no},
		{"crypto/seal/awskms", "github.com/aws/aws-sdk-go-v2/service/kms", code, yes},
		{"crypto/seal", "github.com/aws/aws-sdk-go-v2/service/kms", test, yes},
		{"fsm", "github.com/hashicorp/raftling", test, no},
	} {
		ours := !strings.Contains(tc.path, ".")
		if reason := allowed(tc.pkg, tc.path, ours, tc.test); (reason == "") != tc.want {
			t.Errorf("%s imports %s (test: %t): got %q, want allowed: %t", tc.pkg, tc.path, tc.test, reason, tc.want)
		}
	}
}

// The layers alone would allow a cycle, because some of them span several folders.
func TestNoTwoFoldersImportEachOther(t *testing.T) {
	t.Parallel()
	folder := func(path string) string { return strings.Split(path, "/")[0] }
	importers := map[[2]string]string{}
	for _, file := range goFiles(t) {
		for _, path := range ownImportsOf(t, file) {
			if !strings.HasSuffix(file, "_test.go") {
				importers[[2]string{folder(file), folder(path)}] = file
			}
		}
	}
	for pair, file := range importers {
		if other, ok := importers[[2]string{pair[1], pair[0]}]; ok && pair[0] < pair[1] {
			t.Errorf("%s imports from %s, and %s from %s", file, pair[1], other, pair[0])
		}
	}
}

func TestInternalHasFewFolders(t *testing.T) {
	t.Parallel()
	if folders, err := os.ReadDir(filepath.Join(root, "internal")); err != nil || len(folders) > 12 {
		t.Errorf("internal has %d folders (%v): put a new package below its owner", len(folders), err)
	}
}
