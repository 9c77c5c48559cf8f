package keycmd

import (
	"strings"
	"testing"
	"unicode"
)

func FuzzSubject(f *testing.F) {
	for _, value := range []string{"shop", `a/O=b\`, "Zürich", "", "a\nb"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		name, err := parseSubject("/CN=" + strings.NewReplacer(`\`, `\\`, "/", `\/`).Replace(value) + "/O=x")
		valid := value != "" && !strings.ContainsFunc(value, func(c rune) bool { return unicode.Is(unicode.C, c) })
		if valid != (err == nil) || valid && (len(name.ExtraNames) != 2 || name.ExtraNames[0].Value != value) {
			t.Errorf("%q: got %v, %v", value, name, err)
		}
	})
}
