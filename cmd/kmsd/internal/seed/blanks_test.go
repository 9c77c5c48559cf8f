package seed

import "testing"

// The expected values follow YAML 1.2, chapters 7 and 8.
func TestBlanksInValues(t *testing.T) {
	t.Parallel()
	for _, before := range []string{"x", "x  # c", "x  \n  y ", `"\u00e9\x41\n\"\\"`, "'it''s'", "[a , {b: c}]", "|\n  a \n  b\n", "\"a  \n  b\"", "&a !!str 1"} {
		for value, want := range map[string]string{
			"a\tb\t\tc": "a\tb\t\tc", "\ta\t# c": "a", "\"\ta\tb\t\"": "\ta\tb\t", "'a\tb'": "a\tb", "a\n  b\tc": "a b\tc", "\"\\u00e9\tb\"": "é\tb",
			"|-\n  a \n  b ": "a \nb ", "|- # c\n  a\tb\t ": "a\tb\t ", "|\n  a ": "a \n", ">-\n  a\n  b  ": "a b  ",
		} {
			for _, after := range []string{"\n", "\nlast: 1\n"} {
				text := "first: " + before + "\nvalue: " + value + after
				if root, err := parseYAML(text); err != nil {
					t.Errorf("%q: %v", text, err)
				} else if got := root.items[1].text; got != want {
					t.Errorf("%q: got %q, want %q", text, got, want)
				}
			}
		}
	}
}
