package config

import (
	"fmt"
	"strings"
	"testing"
)

// lines joins the results of a format for 1 to n. Its arguments are the number and the one before it.
func lines(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i+1, i)
	}
	return b.String()
}

func TestCostlyYAMLIsRefused(t *testing.T) {
	t.Parallel()
	const deep, long, aliases = "nested too deeply", "name is too long", "aliases expand"
	var indented strings.Builder
	for i := range 100 {
		indented.WriteString(strings.Repeat(" ", i) + "a:\n")
	}
	name := strings.Repeat("n", 3000)
	for _, c := range []struct{ name, text, want string }{
		{"brackets", "a: " + strings.Repeat("[", 1000), deep},
		{"braces", "a: " + strings.Repeat("{a: ", 1000), deep},
		{"brackets after closing ones", "a: [" + strings.Repeat("]", 1000) + strings.Repeat("[", 1000), deep},
		{"dashes", "a:\n" + strings.Repeat("- ", 1000) + "b", deep},
		{"question marks", strings.Repeat("? ", 1000) + "b", deep},
		{"indentation", indented.String(), deep},
		{"long name", name + ": [a, b]", long},
		{"long explicit name", "? " + name + " # comment\n: [a, b]", long},
		{"long names together", name[:700] + ":\n- " + name[:700] + ": [a, b]", long},
		{"long names after an anchor", "&anchor !!str " + name[:700] + ":\n " + name[:700] + ": [a, b]", long},
		{"names", lines(maxNames+1, "a%d: %d\n"), "more than 4096 names"},
		{"aliases", "a0: &a0 x\n" + lines(20, "a%[1]d: &a%[1]d [*a%[2]d, *a%[2]d]\n"), aliases},
		{"merges", "a0: &a0 {x: y}\n" + lines(18, "a%[1]d: &a%[1]d {<<: [*a%[2]d, *a%[2]d]}\n"), aliases},
	} {
		if _, err := parseYAML([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestLongFlatYAMLIsRead(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"empty":    "",
		"comment":  "# nothing\n",
		"names":    lines(maxNames, "name-%d: %d\n"),
		"sections": lines(300, "name-%d:\n  list:\n  - a: [%d]\n    b: {c: d}\n  - - e\n"),
		"JSON":     "{" + lines(300, `"name-%d": {"a": [%d]}, `) + `"z": 1}`,
		"aliases":  "a: &a [b, c]\n" + lines(300, "name-%d: [*a, %d]\n"),
		"text":     "a: '" + strings.Repeat("[", 3000) + "'\nb: |\n  " + strings.Repeat("- ", 3000) + "\n",
	} {
		if _, err := parseYAML([]byte(text)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
