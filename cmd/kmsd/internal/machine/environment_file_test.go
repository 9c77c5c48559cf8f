package machine

import (
	"errors"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The expectations are those of systemd.exec(5), on EnvironmentFile=. values is nil if systemd refuses the file.
var environmentFiles = []struct {
	text   string
	values variables
	flaw   string
}{
	{"# a\r\n; b\r\n\r\n A = 'se #cret' \r\nB=se#cret\nC=\nD=a,\\\nb\n \t", variables{"A": "se #cret", "B": "se#cret", "C": "", "D": "a,b"}, ""},
	{`A='CORP\secret\'`, variables{"A": `CORP\secret\`}, ""},
	{`A="CORP\secret \\ \" \$ '"`, variables{"A": `CORP\secret \ " $ '`}, ""},
	{"A=\"se\\\ncret\"\rB=it's $A\u00a0", variables{"A": "secret", "B": "it's $A\u00a0"}, ""},
	{"# A=a,\\\n# b\\\\\nA=1\n# c\\\r\nB=2\n# Gr\xf6\xdfe\\", variables{"A": "1", "B": "2"}, ""},

	{"\ufeffA=secret", variables{"A": "secret"}, "byte-order mark"},
	{"A=1\nexport B=secret", variables{"A": "1"}, "line 2 of .* is ignored"},
	{"A: secret", variables{}, "line 1 of .* is ignored"},
	{"A-B=secret\n1A=secret\n=secret", variables{}, "line 1 of .* is ignored.*\nline 2 .*\nline 3 "},
	{`A="secret`, variables{"A": "secret"}, "does not end with the quote"},
	{`A="secret\"`, variables{"A": `secret"`}, "does not end with the quote"},
	{`A='se'cret'`, variables{"A": "secret'"}, "does not end with the quote"},
	{"A='secret\nB='\nC", variables{"A": "secret\nB="}, "line 1 of .* does not end with the quote.*\nline 3 of"},
	{"A=secret # ours", variables{"A": "secret # ours"}, "has a comment"},
	{"A='secret'\t# ours", variables{"A": "secret# ours"}, "has a comment"},
	{"A= # secret", variables{"A": "# secret"}, "has a comment"},
	{`A=CORP\secret`, variables{"A": "CORPsecret"}, "line 1 of .* has a backslash"},
	{"A=secret\\ \nB=1", variables{"A": "secret ", "B": "1"}, "has a backslash"},
	{"A=secret,\\\r\nB=1", variables{"A": "secret,", "B": "1"}, "has a backslash"},
	{"A=secret\\\nB=1", variables{"A": "secretB=1"}, "line 1 of .* the next line becomes part"},
	{"A=secret'", variables{"A": "secret'"}, "ends with a quote"},
	{"A=1\n# C:\\\nB=secret", variables{"A": "1", "B": "secret"}, "line 2 of .* skips the next line"},
	{"A=1\nB=secret\xf6", nil, "line 2 of .* refuses the whole file"},
	{"A=secret\uffff", nil, "refuses the whole file"},
	{"A=secret\n# \x00", nil, "line 2 of .* refuses the whole file"},
	{strings.Repeat("secret\n", 1000), variables{}, "^(line .*\n){20}.* further lines with flaws: 980$"},
}

func TestValuesAndFlawsOfTheFile(t *testing.T) {
	for _, c := range environmentFiles {
		file := configWith(t, "")
		mustWork(t, os.WriteFile(EnvironmentFile(file), []byte(c.text), 0o600))
		s := FindService(streams(), file, "", Checker)
		if s.FileError() != nil || (c.values != nil && !maps.Equal(s.file, c.values)) {
			t.Errorf("%.80q: got %q and %v, want %q", c.text, s.file, s.FileError(), c.values)
		}
		flaws := strings.Join(s.Flaws(), "\n")
		if (flaws == "") != (c.flaw == "") || !regexp.MustCompile(c.flaw).MatchString(flaws) || strings.Contains(flaws, "cret") {
			t.Errorf("%.80q: got %q, want %q", c.text, flaws, c.flaw)
		}
		first, _, _ := strings.Cut(flaws, "\n")
		if failure := s.Do(func() error { return errors.New("failed") }); !strings.Contains(failure.Error(), first) {
			t.Errorf("%.80q: the failure %q lacks the first flaw", c.text, failure)
		}
	}
}

func FuzzReadEntry(f *testing.F) {
	for _, c := range environmentFiles {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e := readEntry(text)
		if e.text == "" && text != "" {
			t.Fatal("the reader makes no progress")
		}
		if e.flaw(text[len(e.text):]) == "" && !isUnicodeText(e.value()) {
			t.Errorf("the value %q has no flaw", e.value())
		}
	})
}
