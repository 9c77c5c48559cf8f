package commandtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// source returns the files of the program by the directories of their packages.
var source = sync.OnceValues(func() (map[string][]*ast.File, error) {
	const root = "../../../.."
	files, set := map[string][]*ast.File{}, token.NewFileSet()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		name := entry.Name()
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "test" || name == "testdata" || name == "wiregen" || name == "node_modules" || len(name) > 2 && name[0] == '.'):
			return filepath.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_gen.go"):
			return nil
		}
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir, err := filepath.Rel(root, filepath.Dir(path))
		files[filepath.ToSlash(dir)] = append(files[filepath.ToSlash(dir)], file)
		return err
	})
	return files, err
})

// inspect calls see for every syntax node of the program's source.
func inspect(t *testing.T, see func(dir string, n ast.Node)) {
	t.Helper()
	packages, err := source()
	if err != nil {
		t.Fatal(err)
	}
	for dir, files := range packages {
		for _, file := range files {
			ast.Inspect(file, func(n ast.Node) bool {
				see(dir, n)
				return true
			})
		}
	}
}

// literal returns the value of a string literal.
func literal(n ast.Node) (string, bool) {
	l, ok := n.(*ast.BasicLit)
	if !ok || l.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(l.Value)
	return text, err == nil
}

// TestOfferedWords pins the strings that callers compare against: label values, values of response
// fields, file names, and log lines that the documentation tells operators to look for. Only the
// source has all of them, as constants. Each line of the list starts with the constant's package,
// so the line must be updated when a constant moves.
func TestOfferedWords(t *testing.T) {
	t.Parallel()
	words := map[string]bool{}
	inspect(t, func(dir string, n ast.Node) {
		if text, ok := literal(n); ok {
			words[wordsOwner(dir)+" "+text] = true
		}
	})
	for name, list := range keptFacts(t, "words") {
		dir, _, _ := strings.Cut(name, " ")
		for _, word := range list {
			if !words[dir+" "+word] {
				t.Errorf("%s: %s: the package has no constant %q any more. Callers rely on it", offeredFile("words"), name, word)
			}
		}
	}
}

// wordsOwner returns the package under which the list has a directory's words. The commands and
// the node count as cmd/kmsd.
func wordsOwner(dir string) string {
	if dir == "server" || strings.HasPrefix(dir, "cmd/kmsd/internal/") {
		return "cmd/kmsd"
	}
	return dir
}

// logMethods are the methods that write lines of the log, and where their keys begin.
var logMethods = map[string]int{"Debug": 1, "Info": 1, "Warn": 1, "Error": 1, "Log": 3, "With": 0, "Add": 0}

// TestOfferedLogKeys pins the attribute keys of log lines.
func TestOfferedLogKeys(t *testing.T) {
	t.Parallel()
	today := facts{"time": nil, "level": nil, "msg": nil} // log/slog's own
	inspect(t, func(_ string, n ast.Node) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			return
		}
		of, _ := method.X.(*ast.Ident)
		if first, ok := logMethods[method.Sel.Name]; ok && (of == nil || of.Name != "http") {
			for i := first; i+1 < len(call.Args); i += 2 {
				if key, ok := literal(call.Args[i]); ok {
					today.add(key)
				}
			}
		}
		if of != nil && of.Name == "slog" && len(call.Args) == 2 { // slog.String("key", value)
			if key, ok := literal(call.Args[0]); ok {
				today.add(key)
			}
		}
	})
	wantOffered(t, "log-keys", today)
}
