package safetext_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

func TestCommand(t *testing.T) {
	for _, c := range []struct{ name, version, want string }{
		{"shop/env", "2", "kmsd secret rollback shop/env --to 2 --yes"},
		{"shop/env", "a;touch b", "kmsd secret rollback shop/env --to 'a;touch b' --yes"},
		{"shop/env", "--profile", "kmsd secret rollback shop/env --to=--profile --yes"},
		{"--profile=prod", "2", "kmsd secret rollback --to 2 --yes -- --profile=prod"},
		{"=ls", "", "kmsd secret rollback '=ls' --to '' --yes"},
	} {
		got := safetext.NewCommand("kmsd secret rollback", c.name).Flag("--to", c.version).Trusted("--yes").Trusted("")
		if got.String() != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestRedactedCommandStaysQuoted(t *testing.T) {
	for _, secret := range []string{";pin-value=x", ";pin-value=it's", `"a://b:`, ";https://a:b"} {
		command := safetext.NewCommand("true").Flag("--context", secret).Flag("--context", "@;echo injected;#")
		redacted := safetext.Redact(command.String())
		if out, err := exec.Command("/bin/sh", "-c", redacted).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: got %q, %v", redacted, out, err)
		}
	}
}

func TestShellPassesCommandWordsUnchanged(t *testing.T) {
	words := []string{
		"a b", "it's", `"`, `\`, `\\`, `a\';echo no;#`, `'\`, `\\\"a\b`, "\\\n",
		"$(echo no)", "`echo no`", "a;b", "*", "~", "#", "{a,b}", "=sh", "!!", "a\nb", "",
	}
	command := safetext.NewCommand(`printf '%s\0'`, words...).Flag("--flag", "$HOME")
	for _, shell := range []string{"/bin/sh", "bash", "zsh -f", "fish --no-config"} {
		args := append(strings.Fields(shell), "-c", command.String())
		if _, err := exec.LookPath(args[0]); err != nil && shell != "/bin/sh" {
			continue // TestCommandsForVariables has the text that they need
		}
		run := exec.Command(args[0], args[1:]...)
		run.Env = append(run.Environ(), "HOME="+t.TempDir())
		out, err := run.Output()
		got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if want := append(words, "--flag", "$HOME"); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got  %q, %v\nwant %q", shell, got, err, want)
		}
	}
}
