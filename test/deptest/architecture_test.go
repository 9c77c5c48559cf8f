package deptest_test

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var update = flag.Bool("update", false, "rewrite the import table in ARCHITECTURE.md")

// TestArchitectureDocument compares the import table in ARCHITECTURE.md with the one that TestImports enforces.
func TestArchitectureDocument(t *testing.T) {
	t.Parallel()
	const (
		page  = "ARCHITECTURE.md"
		begin = "<!-- generated from the import rules: begin -->\n"
		end   = "<!-- generated from the import rules: end -->\n"
	)
	head, rest, found := strings.Cut(manual.Read(t, page), begin)
	got, tail, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no markers for the import table", page)
	}
	want := importTable()
	if *update {
		if err := os.WriteFile(manual.Path(t, page), []byte(head+begin+want+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s is not up to date: run make generate (-want +got):\n%s", page, diff)
	}
}

// importTable renders the layers as Markdown.
func importTable() string {
	list := func(words string) string {
		names := strings.Fields(words)
		for i, name := range names {
			if layerOf(name) >= 0 {
				names[i] = "`" + name + "`"
			}
		}
		return strings.Join(names, ", ")
	}
	table := "| layer | packages | may import |\n|---|---|---|\n"
	for _, l := range layers {
		table += "| " + l.name + " | " + list(l.packages) + " | " + list(l.imports) + " |\n"
	}
	return table
}
