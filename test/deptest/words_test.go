package deptest_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestNarrowMachinesAreRefused checks that a build for any 32-bit platform fails with a message
// that says why, and that other platforms are not affected.
func TestNarrowMachinesAreRefused(t *testing.T) {
	t.Parallel()
	const name = "words32.go"
	dir := filepath.Join(root, "cluster")
	out, err := exec.CommandContext(t.Context(), "go", "tool", "dist", "list").Output()
	if err != nil {
		t.Fatal(err)
	}
	for platform := range strings.FieldsSeq(string(out)) {
		system, arch, _ := strings.Cut(platform, "/")
		context := build.Default
		context.GOOS, context.GOARCH = system, arch
		got, err := context.MatchFile(dir, name)
		if err != nil {
			t.Fatal(err)
		}
		if want := types.SizesFor("gc", arch).Sizeof(types.Typ[types.Int]) < 8; got != want {
			t.Errorf("%s: refused %v, want %v", platform, got, want)
		}
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, filepath.Join(dir, name), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = (&types.Config{}).Check("cluster", fset, []*ast.File{file}, nil)
	if err == nil || !strings.Contains(err.Error(), "undefined: kmsd_needs_a_64_bit_machine") {
		t.Errorf("the compiler says %v", err)
	}
}
