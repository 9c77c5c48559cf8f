package deptest_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// served is the package that imports every handler.
	served      = "./server/operations"
	auditParams = module + "/audit.Params"
)

// findMembers returns the members of the AWS requests, named like "kms.EncryptRequest.KeyId", and
// whether the server reads each. A structure that several requests contain is judged once.
func findMembers(t *testing.T) map[string]bool {
	t.Helper()
	packages := listPackages(t, served)
	fset := token.NewFileSet()
	imports := importerOf(fset, packages)
	read := map[string]bool{}
	for path, p := range packages {
		if !slices.ContainsFunc(p.Imports, isGenerated) {
			continue
		}
		files, info := typeCheck(t, fset, imports, strings.TrimPrefix(path, module+"/"), p.GoFiles)
		for _, file := range files {
			if !ast.IsGenerated(file) {
				addReads(read, file, info)
			}
		}
	}
	members := map[string]bool{}
	for path := range packages {
		if !isGenerated(path) {
			continue
		}
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if typ := pkg.Scope().Lookup(name).Type(); isRequest(typ) {
				addMembers(members, read, typ)
			}
		}
	}
	return members
}

// isGenerated reports whether a package has generated requests. It looks at the file itself, so that
// go test does not reuse a cached result after the requests have changed.
func isGenerated(path string) bool {
	_, err := os.Stat(filepath.Join(root, strings.TrimPrefix(path, module+"/"), "requests_gen.go"))
	return err == nil
}

// isRequest reports whether a type has the method of wire.Request.
func isRequest(typ types.Type) bool {
	return types.NewMethodSet(types.NewPointer(typ)).Lookup(nil, "Decode") != nil
}

// addMembers adds the members of a structure, and those of the structures in members that are read.
func addMembers(members, read map[string]bool, typ types.Type) {
	if container, ok := typ.(interface{ Elem() types.Type }); ok {
		addMembers(members, read, container.Elem())
		return
	}
	structure, ok := typ.Underlying().(*types.Struct)
	if !ok {
		return
	}
	for field := range structure.Fields() {
		name := memberName(typ, field.Name())
		if _, seen := members[name]; seen || !field.Exported() {
			continue
		}
		members[name] = read[name]
		if read[name] {
			addMembers(members, read, field.Type())
		}
	}
}

func memberName(structure types.Type, field string) string {
	name := strings.TrimPrefix(structure.String(), "*")
	return strings.TrimPrefix(name, module+"/wire/") + "." + field
}

// addReads adds the fields that a piece of code reads for another purpose than the audit record.
func addReads(read map[string]bool, code ast.Node, info *types.Info) {
	assigned := map[ast.Expr]bool{}
	ast.Inspect(code, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.AssignStmt:
			for _, left := range node.Lhs {
				assigned[left] = true
			}
		case *ast.SelectorExpr:
			if owner := info.TypeOf(node.X); owner != nil && !assigned[node] {
				read[memberName(owner, node.Sel.Name)] = true
			}
		}
		return !fillsRecord(node, info)
	})
}

// fillsRecord reports whether a node is a function that takes audit.Params, a call that returns
// such a function, or a call that passes audit.Params on or is one of their methods.
func fillsRecord(node ast.Node, info *types.Info) bool {
	isParams := func(expr ast.Expr) bool {
		typ := info.TypeOf(expr)
		return typ != nil && strings.TrimPrefix(typ.String(), "*") == auditParams
	}
	takesParams := func(function *ast.FuncType) bool {
		return slices.ContainsFunc(function.Params.List, func(field *ast.Field) bool { return isParams(field.Type) })
	}
	switch node := node.(type) {
	case *ast.FuncDecl:
		return takesParams(node.Type)
	case *ast.FuncLit:
		return takesParams(node.Type)
	case *ast.CallExpr:
		if method, ok := node.Fun.(*ast.SelectorExpr); ok && isParams(method.X) {
			return true
		}
		resultParams, _ := signatureOf(node, info)
		return slices.Contains(resultParams, "*"+auditParams) || slices.ContainsFunc(node.Args, isParams)
	}
	return false
}
