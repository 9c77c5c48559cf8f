package manual_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^ *```(?:sh|bash|zsh|shell)\\b[^\n]*\n(.*?)^ *```")
	codeSpan   = regexp.MustCompile("`([^`\n]+)`")
	quoted     = regexp.MustCompile(`(?s)\\.|'[^']*'|"(?:\\.|[^"\\])*"`)
	comment    = regexp.MustCompile(`(?:^|[\s;])(#.*)`)
)

// shellComments returns the comments in a page's commands.
func shellComments(page string) (found []string) {
	var commands []string
	for _, step := range manual.Steps(page) {
		commands = append(commands, step.Command)
	}
	for _, block := range shellBlock.FindAllStringSubmatch(page, -1) {
		commands = append(commands, block[1])
	}
	for _, span := range codeSpan.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		if strings.Contains(span[1], "kmsd ") || strings.HasPrefix(span[1], "sudo ") {
			commands = append(commands, span[1])
		}
	}
	for _, command := range commands {
		for _, match := range comment.FindAllStringSubmatch(quoted.ReplaceAllString(command, "x"), -1) {
			found = append(found, match[1])
		}
	}
	return found
}

// Interactive zsh, the shell of a Mac, passes a pasted comment to the command as arguments.
func TestCommandsHaveNoComments(t *testing.T) {
	t.Parallel()
	for _, file := range files(t, manual.Path(t, ".")) {
		if !strings.HasSuffix(file, ".md") {
			continue
		}
		for _, text := range shellComments(manual.Read(t, file)) {
			t.Errorf("%s: move %q out of its command", file, text)
		}
	}
}

func TestShellComments(t *testing.T) {
	t.Parallel()
	for page, want := range map[string]string{
		"```console\n$ kmsd dev   # a node\n```\n":               "# a node",
		"```console\n$ kmsd dev \\\n  --demo # it's full\n```\n": "# it's full",
		"```sh kms1\n# As root:\nkmsd status\n```\n":             "# As root:",
		"Run `sudo rm PATH # if lost`.":                          "# if lost",
		"```console\n$ cat env\nA=1 # output\n```\n":             "",
		"```sh\nkmsd run secret:a#b ' # c' \"\n# d\"\n```\n":     "",
		"```yaml\nseal: tpm # a setting\n```\n":                  "",
	} {
		if got := strings.Join(shellComments(page), "\n"); got != want {
			t.Errorf("%q: got %q, want %q", page, got, want)
		}
	}
}
