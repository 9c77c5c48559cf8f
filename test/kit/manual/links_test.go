package manual_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var (
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ +(.*?) *$`)
	fenced   = regexp.MustCompile("(?ms)^```.*?^```$")
	scheme   = regexp.MustCompile(`^[a-z]+:`)
	mention  = regexp.MustCompile(`[\w./-]*\w\.md\b`)
	source   = regexp.MustCompile("`([\\w/]+\\.go|(?:Test|Benchmark)[A-Z]\\w+)`")
	mentions = []string{".go", ".md", ".yaml", ".service", ".cfg", "Makefile", "Dockerfile", llmsIndex}
	skipped  = []string{"testdata", "node_modules", "test-results"}
)

// files returns the files of the repository that may speak of a page, relative to its root.
func files(t *testing.T, root string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".git") || slices.Contains(skipped, d.Name())):
			return filepath.SkipDir
		case !d.IsDir() && slices.ContainsFunc(mentions, func(end string) bool { return strings.HasSuffix(path, end) }):
			rel, err := filepath.Rel(root, path)
			found = append(found, rel)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// anchors returns the anchors that GitHub gives to the headings of a page.
func anchors(page string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		all[strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, m[1])] = true
	}
	return all
}

// TestLinks: what a page links to in the repository is there, the heading included.
func TestLinks(t *testing.T) {
	t.Parallel()
	root, links := manual.Path(t, "."), 0
	for _, file := range files(t, root) {
		if !strings.HasSuffix(file, ".md") && file != llmsIndex {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(manual.Read(t, file), ""), -1) {
			if scheme.MatchString(m[1]) {
				continue
			}
			links++
			path, anchor, anchored := strings.Cut(m[1], "#")
			target := filepath.Join(filepath.Dir(file), path)
			if path == "" {
				target = file
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s links to %s, which is not there", file, m[1])
			} else if anchored && !anchors(manual.Read(t, target))[anchor] {
				t.Errorf("%s links to %s, and %s has no such heading", file, m[1], target)
			}
		}
	}
	if links < 40 {
		t.Errorf("found %d links, want those of the whole manual", links)
	}
}

// TestMentions: a page that a comment, a text or a message names is there, seen from the
// repository's root, from beside the file, or from the reference, part of which Go code generates.
func TestMentions(t *testing.T) {
	t.Parallel()
	root := manual.Path(t, ".")
	for _, file := range files(t, root) {
		for _, name := range mention.FindAllString(manual.Read(t, file), -1) {
			if !slices.ContainsFunc([]string{".", filepath.Dir(file), "docs/reference"}, func(dir string) bool {
				_, err := os.Stat(filepath.Join(root, dir, name))
				return err == nil
			}) {
				t.Errorf("%s speaks of %s, which is not there", file, name)
			}
		}
	}
}

// TestSources: the Go files that a page names are there, by the end of their paths, and so are
// the tests and benchmarks.
func TestSources(t *testing.T) {
	t.Parallel()
	all := files(t, manual.Path(t, "."))
	var text strings.Builder
	for _, file := range all {
		if strings.HasSuffix(file, ".go") {
			text.WriteString("/" + file + "\n" + manual.Read(t, file))
		}
	}
	sources, named := text.String(), 0
	for _, page := range all {
		if !strings.HasSuffix(page, ".md") {
			continue
		}
		for _, m := range source.FindAllStringSubmatch(manual.Read(t, page), -1) {
			named++
			if !strings.Contains(sources, "/"+m[1]+"\n") && !strings.Contains(sources, "\nfunc "+m[1]+"(") {
				t.Errorf("%s names %s, which is not there", page, m[1])
			}
		}
	}
	if named < 20 {
		t.Errorf("found %d names", named)
	}
}

// TestIndex checks that every page has a list item in the index, from which the site takes its navigation.
func TestIndex(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob(manual.Path(t, "docs/*/*.md"))
	if err != nil || len(pages) < 10 {
		t.Fatalf("found %d pages, %v", len(pages), err)
	}
	index := manual.Read(t, manual.Index)
	for _, page := range pages {
		name := filepath.Base(filepath.Dir(page)) + "/" + filepath.Base(page)
		item := regexp.MustCompile(`(?m)^- \[[^]]+\]\(` + regexp.QuoteMeta(name) + `\)`)
		if !item.MatchString(index) {
			t.Errorf("no list item of %s begins with a link to %s", manual.Index, name)
		}
	}
}
