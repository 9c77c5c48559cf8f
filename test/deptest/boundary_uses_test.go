package deptest_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	cryptoPackage   = module + "/crypto"
	sealPackage     = module + "/crypto/seal"
	materialPurpose = "kmsd/material/v1"
	// programs are the packages that a release is built from, with their dependencies.
	programs = "./cmd/..."
)

// A listedPackage is an entry of "go list -json".
type listedPackage struct {
	ImportPath, Export      string
	GoFiles, IgnoredGoFiles []string
	Imports                 []string
}

// listPackages compiles the packages of a pattern, and returns them and their dependencies by import path.
func listPackages(t *testing.T, pattern string) map[string]listedPackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-buildvcs=false",
		"-json=ImportPath,Export,GoFiles,IgnoredGoFiles,Imports", pattern)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]listedPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}

func importerOf(fset *token.FileSet, packages map[string]listedPackage) types.Importer {
	return importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) })
}

// findAccesses type-checks the programs' own packages, and returns the files that have each access.
func findAccesses(t *testing.T) map[access][]string {
	t.Helper()
	packages := listPackages(t, programs)
	fset := token.NewFileSet()
	imports := importerOf(fset, packages)
	found := map[access][]string{}
	for _, p := range packages {
		dir, ours := strings.CutPrefix(p.ImportPath, module+"/")
		if !ours {
			continue
		}
		checkIgnoredFiles(t, dir, p.IgnoredGoFiles)
		files, info := typeCheck(t, fset, imports, dir, p.GoFiles)
		for _, file := range files {
			name := fset.File(file.Pos()).Name()
			if mayOpenMaterial(file, info) {
				found[opensMaterial] = append(found[opensMaterial], name)
			}
			if mayHoldRoot(file, info) {
				found[holdsRoot] = append(found[holdsRoot], name)
			}
		}
	}
	return found
}

// checkIgnoredFiles keeps crypto out of the files for other platforms and build tags, whose types are unknown.
func checkIgnoredFiles(t *testing.T, dir string, names []string) {
	t.Helper()
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		imports := importsOf(t, path.Join(dir, name))
		if slices.Contains(imports, cryptoPackage) || slices.Contains(imports, sealPackage) {
			t.Errorf("%s/%s imports crypto or seal, but its build constraint hides it from this test", dir, name)
		}
	}
}

func typeCheck(t *testing.T, fset *token.FileSet, imports types.Importer, dir string, names []string) ([]*ast.File, *types.Info) {
	t.Helper()
	var files []*ast.File
	for _, name := range names {
		source, err := os.ReadFile(filepath.Join(root, dir, name))
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(fset, path.Join(dir, name), source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	if _, err := (&types.Config{Importer: imports}).Check(module+"/"+dir, fset, files, info); err != nil {
		t.Fatal(err)
	}
	return files, info
}

// mayHoldRoot implements the rule of holdsRoot.
func mayHoldRoot(file *ast.File, info *types.Info) bool {
	for node := range ast.Preorder(file) {
		if expr, ok := node.(ast.Expr); ok && carriesRoot(info.Types[expr].Type) {
			return true
		}
	}
	return false
}

// carriesRoot reports whether a type is crypto.Root or seal.Binding, or a pointer, collection or list of results with one.
func carriesRoot(typ types.Type) bool {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		name := typ.String()
		return name == cryptoPackage+".Root" || name == sealPackage+".Binding"
	case *types.Tuple:
		return slices.ContainsFunc(slices.Collect(typ.Variables()), func(v *types.Var) bool { return carriesRoot(v.Type()) })
	case interface{ Elem() types.Type }:
		return carriesRoot(typ.Elem())
	}
	return false
}

// mayOpenMaterial implements the rule of opensMaterial.
func mayOpenMaterial(file *ast.File, info *types.Info) bool {
	constantPurpose := map[ast.Expr]bool{} // by the function of a call
	for node := range ast.Preorder(file) {
		expr, ok := node.(ast.Expr)
		if !ok {
			continue
		}
		if value := info.Types[expr].Value; value != nil && value.ExactString() == strconv.Quote(materialPurpose) {
			return true
		}
		switch expr := expr.(type) {
		case *ast.CallExpr:
			if at := len(expr.Args) - len(openParameters); at >= 0 {
				constantPurpose[expr.Fun] = info.Types[expr.Args[at]].Value != nil
			}
		case *ast.SelectorExpr:
			if isOpen(expr, info) && !constantPurpose[expr] {
				return true
			}
			if unsealsRecord(expr, info) {
				return true
			}
		}
	}
	return false
}

// openParameters are the types of Keyring.Open's purpose, ID and sealed bytes.
var openParameters = []string{"string", "string", "[]byte"}

// isOpen reports whether a function is like Keyring.Open. It ignores the receiver and any earlier
// parameters, so that it also finds interfaces and wrappers.
func isOpen(function *ast.SelectorExpr, info *types.Info) bool {
	params, _ := signatureOf(function, info)
	at := len(params) - len(openParameters)
	return function.Sel.Name == "Open" && at >= 0 && slices.Equal(params[at:], openParameters)
}

// unsealsRecord reports whether a function turns a material's record into bytes, as kmsapi's unseal does.
func unsealsRecord(function *ast.SelectorExpr, info *types.Info) bool {
	params, results := signatureOf(function, info)
	return slices.Contains(params, "*"+module+"/fsm.Material") && slices.Contains(results, "[]byte")
}

// signatureOf returns the types of a function's parameters and results, or nothing for another expression.
func signatureOf(expr ast.Expr, info *types.Info) (params, results []string) {
	signature, ok := info.Types[expr].Type.(*types.Signature)
	if !ok {
		return nil, nil
	}
	for v := range signature.Params().Variables() {
		params = append(params, v.Type().String())
	}
	for v := range signature.Results().Variables() {
		results = append(results, v.Type().String())
	}
	return params, results
}
