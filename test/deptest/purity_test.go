package deptest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestRulesArePure checks that the packages of the layer "rules" decide from their arguments alone.
func TestRulesArePure(t *testing.T) {
	t.Parallel()
	harmless := strings.Fields("cmp errors fmt slices time")
	clockFunctions := strings.Fields("time.Now time.Since time.Until time.Sleep time.After time.AfterFunc time.Tick time.NewTimer time.NewTicker")
	rules := layers[slices.IndexFunc(layers, func(l layer) bool { return l.name == "rules" })]
	for _, file := range goFiles(t) {
		if !matches(rules.packages, path.Dir(file)) || strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, imported := range importsOf(t, file) {
			if standard(imported) && !slices.Contains(harmless, imported) {
				t.Errorf("%s imports %s", file, imported)
			}
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, file), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(parsed) {
			switch node := node.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine", file)
			case *ast.SelectorExpr:
				if name := types.ExprString(node); slices.Contains(clockFunctions, name) {
					t.Errorf("%s uses %s: pass in a reading instead", file, name)
				}
			}
		}
	}
}
