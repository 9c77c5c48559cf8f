package deptest_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// methodQueries are the files that may convert a value to an interface at run time, with the reason.
var methodQueries = map[string]string{
	"httpapi/connection.go":                 "only some kinds of net.Conn can close one direction",
	"httpapi/internal/fastpath/handback.go": "only some kinds of net.Conn can close one direction",
	"httpapi/socket.go":                     "only some kinds of net.Conn know their peer",
	"service/kmipapi/request.go":            "the payload is a library's type, and a missing method panics",
	"service/operation_erase.go":            "a request that cannot be decoded panics when its operation is declared",
	"service/output.go":                     "a response is JSON or XML, and anything else panics",
}

// If a part may lack a method, a wrapper that hides it still compiles, and the feature is silently lost.
func TestPipelineAsksForNoOptionalMethods(t *testing.T) {
	t.Parallel()
	packages := listPackages(t, programs)
	fset := token.NewFileSet()
	imports := importerOf(fset, packages)
	for path, p := range packages {
		dir, ours := strings.CutPrefix(path, module+"/")
		if !ours || !matches("service/… httpapi/…", dir) {
			continue
		}
		files, info := typeCheck(t, fset, imports, dir, p.GoFiles)
		for _, file := range files {
			name := fset.File(file.Pos()).Name()
			switch asks, may := asksForMethod(file, info), methodQueries[name] != ""; {
			case asks && !may:
				t.Errorf("%s asks whether a value has a method: add the method to the value's interface", name)
			case may && !asks:
				t.Errorf("%s no longer needs its entry in methodQueries", name)
			}
		}
	}
}

// asksForMethod reports whether a type assertion or a type switch names an interface.
func asksForMethod(file *ast.File, info *types.Info) bool {
	var named []ast.Expr
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.TypeAssertExpr:
			named = append(named, node.Type)
		case *ast.CaseClause:
			named = append(named, node.List...)
		}
	}
	for _, expr := range named {
		what := info.Types[expr]
		_, isParameter := what.Type.(*types.TypeParam)
		if what.IsType() && !isParameter && types.IsInterface(what.Type) {
			return true
		}
	}
	return false
}
