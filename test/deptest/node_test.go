package deptest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// These are the limits of cluster.Node. Lower them when it shrinks.
const (
	maxNodeMethods = 245
	maxNodeFields  = 82
)

// nodeParts are the types of package cluster that must be readable without knowing Node.
var nodeParts = []string{
	"localNode", "certStore", "certRenewer", "caRotation", "peerTable", "peerRefresher", "trustFollower",
	"joinServer", "departure", "rootStore", "rootRotation", "successorCopies", "discoveryWatch", "writePacer",
}

func TestNodeDoesNotGrow(t *testing.T) {
	t.Parallel()
	const advice = `give new work a type of its own (see "Parts of a node" in cluster/DESIGN.md)`
	structs, methods := parseClusterTypes(t)
	if got := len(methods["Node"]); got > maxNodeMethods {
		t.Errorf("cluster.Node has %d methods, and the limit is %d: %s", got, maxNodeMethods, advice)
	}
	if got := structs["Node"].Fields.NumFields(); got > maxNodeFields {
		t.Errorf("cluster.Node has %d fields, and the limit is %d: %s", got, maxNodeFields, advice)
	}
}

func TestPartsDoNotReferToNode(t *testing.T) {
	t.Parallel()
	structs, methods := parseClusterTypes(t)
	for _, part := range nodeParts {
		if structs[part] == nil {
			t.Fatalf("package cluster has no struct %s: update nodeParts", part)
		}
		if refersToNode(structs[part]) {
			t.Errorf("a field of %s refers to Node or leadership: pass only what it needs", part)
		}
		for _, method := range methods[part] {
			if refersToNode(method.Type) {
				t.Errorf("%s.%s refers to Node or leadership: pass only what it needs", part, method.Name)
			}
		}
	}
}

// refersToNode reports whether a type has a pointer to a Node, or to a leadership, which holds one.
func refersToNode(typ ast.Expr) bool {
	for n := range ast.Preorder(typ) {
		pointer, ok := n.(*ast.StarExpr)
		if !ok {
			continue
		}
		target := types.ExprString(pointer.X)
		if target == "Node" || target == "leadership" {
			return true
		}
	}
	return false
}

// parseClusterTypes returns the structs and the methods of package cluster by type name, without those of tests.
func parseClusterTypes(t *testing.T) (map[string]*ast.StructType, map[string][]*ast.FuncDecl) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(manual.Path(t, "cluster"), "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	structs := map[string]*ast.StructType{}
	methods := map[string][]*ast.FuncDecl{}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if fields, ok := n.Type.(*ast.StructType); ok {
					structs[n.Name.Name] = fields
				}
			case *ast.FuncDecl:
				if n.Recv != nil {
					receiver := strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*")
					methods[receiver] = append(methods[receiver], n)
				}
			}
		}
	}
	return structs, methods
}
