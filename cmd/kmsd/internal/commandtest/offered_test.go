package commandtest

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var addOffered = flag.Bool("add-offered", false, "add what is new to the lists of what callers rely on")

// facts maps the names that callers depend on, such as commands or metrics, to their details.
type facts map[string][]string

// add records a name with some of its details.
func (f facts) add(name string, details ...string) {
	f[name] = append(f[name], details...)
	slices.Sort(f[name])
	f[name] = slices.Compact(f[name])
}

// String returns one line for each name: "name: detail, detail".
func (f facts) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(f)) {
		b.WriteString(name)
		if len(f[name]) > 0 {
			b.WriteString(": " + strings.Join(f[name], ", "))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// parseFacts reads what String writes.
func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		name, details, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		f.add(name)
		if details != "" {
			f.add(name, strings.Split(details, ", ")...)
		}
	}
	return f
}

// These details must not be added to a name after it has been released: callers would have to pass
// something new, or would get behavior that they did not ask for.
const (
	detailRequired = "required"
	detailDefault  = "default "
)

// broken lists the differences in today's facts that break a caller who relies on f.
func (f facts) broken(today facts) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		has, ok := today[name]
		if !ok {
			out = append(out, name+" is gone")
			continue
		}
		for _, detail := range f[name] {
			if !slices.Contains(has, detail) && detail != detailRequired {
				out = append(out, name+" has lost: "+detail)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(today)) {
		for _, detail := range today[name] {
			if f.restricts(name, detail) {
				out = append(out, name+" has got: "+detail)
			}
		}
	}
	return out
}

// restricts reports whether a new detail breaks callers who rely on f.
func (f facts) restricts(name, detail string) bool {
	before, known := f[name]
	switch {
	case slices.Contains(before, detail):
		return false
	case detail == detailRequired:
		_, asked := f[name[:max(0, strings.LastIndexAny(name, " ."))]] // the command or the request
		return known || asked
	}
	return known && strings.HasPrefix(detail, detailDefault)
}

// keptFacts reads a list of what callers rely on.
func keptFacts(t *testing.T, name string) facts {
	t.Helper()
	text, err := os.ReadFile(offeredFile(name))
	if err != nil && !*addOffered {
		t.Fatal(err)
	}
	kept := parseFacts(string(text))
	if kept.String() != string(text) {
		t.Errorf("%s is not sorted, or says something twice", offeredFile(name))
	}
	return kept
}

func offeredFile(name string) string { return filepath.Join("testdata", "offered", name+".txt") }

// wantOffered checks that everything in a list is still offered. Additions are allowed.
func wantOffered(t *testing.T, name string, today facts) {
	t.Helper()
	kept := keptFacts(t, name)
	for _, problem := range kept.broken(today) {
		t.Errorf("%s: %s. Keep it working. Delete its line only if the manual never shows it, or with an upgrade step in CHANGELOG.md", offeredFile(name), problem)
	}
	if !*addOffered {
		return
	}
	for thing, details := range today {
		kept.add(thing, details...)
	}
	if err := os.WriteFile(offeredFile(name), []byte(kept.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestFactsCompare checks which changes count as breaking, and that no others do.
func TestFactsCompare(t *testing.T) {
	t.Parallel()
	kept := parseFacts("run\nrun --to: default a, string\nrun <id>: required\n")
	for today, want := range map[string]string{
		"run\nrun --to: default a, string\nrun <id>: required\n":                                     "",
		"run\nrun --to: default a, env TO, string\nrun <id>\nrun --new: default b\nwalk: required\n": "",
		"run\nrun <id>: required\n":                                                     "run --to is gone",
		"run\nrun --to: default b, string\nrun <id>: required\n":                        "run --to has lost: default a; run --to has got: default b",
		"run\nrun --to: default a, int\nrun <id>: required\n":                           "run --to has lost: string",
		"run\nrun --to: default a, required, string\nrun <id>: required\n":              "run --to has got: required",
		"run\nrun --new: required\nrun --to: default a, string\nrun <id>: required\n":   "run --new has got: required",
		"run\nrun --to: default a, string\nrun <id>: required\nrun <other>: required\n": "run <other> has got: required",
	} {
		if got := strings.Join(kept.broken(parseFacts(today)), "; "); got != want {
			t.Errorf("%s\ngot  %q\nwant %q", today, got, want)
		}
	}
}
