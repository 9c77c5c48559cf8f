package safetext

import (
	"strings"
	"testing"
)

func TestOnlyWindowsWithoutGitBashGetsPowerShell(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		system, msystem string
		want            shell
	}{{"windows", "", powerShell}, {"windows", "MINGW64", posix}, {"linux", "", posix}, {"darwin", "", posix}} {
		env := map[string]string{"MSYSTEM": tt.msystem}
		if got := shellOn(tt.system, func(name string) string { return env[name] }); got != tt.want {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
}

func TestPowerShellWords(t *testing.T) {
	t.Parallel()
	for word := range strings.FieldsSeq("shop/env /shop/db https://kms.example.com:9400 ann@example.com A=secret:b") {
		if got := powerShell.word(word); got != word {
			t.Errorf("%s is quoted as %s", word, got)
		}
	}
	for _, word := range []string{"", "@a", "a,b", "--", "-a.b", "a b", "$a", "a;b", "a`b", "a#b", "(a)", "{a}", "a&b", "a|b", "“a”", "–a", `C:\a\`} {
		if got := powerShell.word(word); got != "'"+word+"'" {
			t.Errorf("%s is quoted as %s", word, got)
		}
	}
	for _, quote := range []string{"'", "‘", "’", "‚", "‛"} {
		got := powerShell.word(`\` + quote + ";calc")
		if got != `'\`+quote+quote+";calc'" {
			t.Errorf("%s is quoted as %s", quote, got)
		}
		if powerShell.opensQuote(got) || !powerShell.opensQuote(strings.TrimSuffix(got, "'")) || !powerShell.opensQuote(quote) {
			t.Errorf("the quotes of %s are miscounted", got)
		}
	}
}

func TestCommandsForVariables(t *testing.T) {
	t.Parallel()
	pairs := []string{"A", "calc", "B", "o'neil"}
	names := []string{"A", "B"}
	for _, tt := range []struct{ got, want string }{
		{posix.set(pairs), `export A=calc B='o'\''neil'`},
		{posix.set([]string{"A", `a\"b\`}), `export A='a\"b'\\''`},
		{posix.unset(names), `unset A B`},
		{powerShell.set(pairs), `$env:A='calc'; $env:B='o''neil'`},
		{powerShell.unset(names), `$env:A=$null; $env:B=$null`},
	} {
		if tt.got != tt.want {
			t.Errorf("got %s, want %s", tt.got, tt.want)
		}
	}
}
