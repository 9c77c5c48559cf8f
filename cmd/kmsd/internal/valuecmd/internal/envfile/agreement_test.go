//go:build slow

package envfile

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A generator writes random .env files.
type generator struct{ *rand.Rand }

func newGenerator(t *testing.T) generator { return generator{rand.New(rand.NewPCG(sweep.Seed(t), 0))} }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) rarely(choices ...string) string {
	if g.IntN(6) > 0 {
		return ""
	}
	return g.pick(choices...)
}

// repeat joins between one and limit pieces.
func (g generator) repeat(limit int, piece func() string) string {
	var text strings.Builder
	for range 1 + g.IntN(limit) {
		text.WriteString(piece())
	}
	return text.String()
}

func (g generator) piece() string {
	printable := string(rune(' ' + g.IntN(95)))
	return g.pick("", "word", printable, printable, `\`+printable,
		g.pick(" ", "\t", "\n", "#", " #", "'", `"`, "`", `\`, "$", "=", " B=2", "é", "😀", "“", "\u00a0", "\u3000", "\ufffd"))
}

func (g generator) line(name string) string {
	space := func() string { return g.rarely(" ", "  ", "\t", "\f", "\v", "\u00a0") }
	quote := g.pick("", "", `"`, `"`, "'")
	return g.rarely("\n", "# it's a comment\n", "\u3000") + space() + g.rarely("export ", "export\t") + name + space() + "=" + space() +
		quote + g.repeat(4, g.piece) + quote + space() + g.rarely(" # comment", "#comment", ` # "quoted"`) + g.pick("\n", "\n", "\r\n")
}

// file sets each name once, so that no later line hides one that the readers dispute.
func (g generator) file() string {
	return g.line(g.pick("A", "a_b", "a.b-c", "2FA", "export", "exported", "_", ".")) + g.rarely(g.line("Z"))
}

// agreed returns the values of those texts that all three readers read alike.
func agreed(t *testing.T, texts []string) readings {
	node := readWithScript(t, texts, "node", "-e", nodeScript)
	python := readWithScript(t, texts, "python", "-c", pythonScript)
	texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return len(node[text]) == 0 || !maps.Equal(node[text], python[text]) })
	found := readWithCompose(t, texts)
	maps.DeleteFunc(found, func(text string, values map[string]string) bool { return !maps.Equal(values, node[text]) })
	return found
}

func TestAcceptsAgreedLinesAndReportsOthers(t *testing.T) {
	t.Parallel()
	g := newGenerator(t)
	count := sweep.Size(3000, 40000)
	var texts []string
	for range count {
		texts = append(texts, g.file())
	}
	for c := ' '; c <= '~'; c++ {
		for _, form := range []string{"A=%", "A=%x", "A=x%", "A=%x%", "A%B=x", `A="\%"`, `A="\%123"`, `A='\%'`, `A="x"%`} {
			texts = append(texts, strings.ReplaceAll(form, "%", string(c)))
		}
	}
	for _, c := range sharedCases(t) {
		texts = append(texts, c.text())
	}
	found := agreed(t, texts)
	t.Logf("the readers agree on %d of %d files", len(found), len(texts))
	if len(found) < count/2 {
		t.Error("that is too few")
	}
	for _, c := range sharedCases(t) {
		if c.Agreed != (found[c.text()] != nil) {
			t.Errorf(`%s: "agreed" is wrong`, c.Name)
		}
		if c.Agreed && c.Errors != nil { // all readers accept some mistakes, such as wrapped base64
			delete(found, c.text())
		}
	}
	for text, want := range found {
		if _, err := Parse([]byte(text), Options{}); err != nil && hasOnlyMistakes(err) {
			continue
		}
		wantValues(t, text, false, want)
		wantValues(t, text, true, want)
	}
	for _, text := range texts {
		file, err := Parse([]byte(text), Options{})
		silent := err == nil && len(file.Warnings)+len(file.References) == 0
		if silent && found[text] == nil {
			t.Errorf("%q: the readers disagree, but there is no warning", text)
		}
	}
}

// hasOnlyMistakes reports whether each line of an error is about a mistake that the other readers accept.
func hasOnlyMistakes(err error) bool {
	mistakes := []error{errCurlyQuotes, errFinalBackslash, errSeveralExports, errDamaged}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if !slices.ContainsFunc(mistakes, func(mistake error) bool { return strings.HasSuffix(line, mistake.Error()) }) {
			return false
		}
	}
	return true
}

func TestExportsThatAreNotDisputedAreReadExactly(t *testing.T) {
	t.Parallel()
	g := newGenerator(t)
	count := sweep.Size(1000, 10000)
	exports := readings{}
	for range count {
		values := map[string]string{"A": g.repeat(6, g.piece), "Z": g.repeat(6, g.piece)}
		if text, err := Format(values); err == nil && len(Disputed(values)) == 0 {
			exports[string(text)] = values
		}
	}
	if len(exports) < count/2 {
		t.Errorf("only %d of %d exports are not disputed", len(exports), count)
	}
	found := agreed(t, slices.Collect(maps.Keys(exports)))
	for text, want := range exports {
		if !maps.Equal(found[text], want) {
			t.Errorf("%q: a reader does not get %q, but there is no warning", text, want)
		}
	}
}

func wantValues(t *testing.T, text string, expand bool, want map[string]string) {
	t.Helper()
	file, err := Parse([]byte(text), Options{Expand: expand, MaxBytes: maxSecret})
	if err != nil || !maps.Equal(file.Values, want) {
		t.Errorf("%q, expand=%t: got %q, %v, want %q", text, expand, file.Values, err, want)
	}
}

// template returns a text whose references can all be resolved. It has no line break, which Compose cannot read in braces.
func (g generator) template(depth int) string {
	return g.repeat(3, func() string {
		if depth > 0 && g.IntN(3) == 0 {
			return "${" + g.pick("A", "EMPTY", "UNSET") + g.pick(":-", "-", ":+", "+") + g.template(depth-1) + "}"
		}
		return g.pick("", "x", "a b", "-", ":", "+", "?", "$$", "$1", "$A/", "${A}", "${EMPTY}", "${TEXT}", "${A:?why}", "${EMPTY?why}", `\${A}`, `\t`)
	})
}

func TestExpandsAsCompose(t *testing.T) {
	t.Parallel()
	g := newGenerator(t)
	var texts []string
	for range sweep.Size(1000, 10000) {
		quote := g.pick("", "", `"`, `"`, "'")
		texts = append(texts, "A=a\nEMPTY=\nTEXT='${A}'\n"+g.pick("A=", "B=")+quote+g.template(2)+g.rarely(`\n${A}`)+quote+"\nC=$A\n")
	}
	for _, c := range sharedCases(t) {
		if c.Expand && c.Errors == nil {
			texts = append(texts, c.text())
		}
	}
	projects, _ := filepath.Glob("testdata/projects/*.env")
	if len(projects) == 0 {
		t.Fatal("the projects' files are missing")
	}
	for _, path := range projects {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(text))
	}
	for text, want := range readWithCompose(t, texts) {
		wantValues(t, text, true, want)
	}
}
