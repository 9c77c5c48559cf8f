package manual

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Step is a command in a page's "console" block, and the output that the page shows below it. In the
// output, "…" stands for any text on one line.
type Step struct {
	Command, Shown string
	// Confirms is set if the page shows that the reader answers ConfirmationPrompt with yes.
	Confirms bool
}

// ConfirmationPrompt is what kmsd asks before it destroys something.
const ConfirmationPrompt = "Continue? Type yes: "

var consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```")

var errorLine = regexp.MustCompile(`(?m)^(An error occurred|kmsd: )`)

// Steps returns the commands of a text's "console" blocks in their order. A command continues on the
// next line after a backslash or a pipe, and while a single quote is open.
func Steps(text string) (steps []Step) {
	for _, block := range consoleBlock.FindAllStringSubmatch(text, -1) {
		continued := false
		for line := range strings.Lines(block[1]) {
			command, begins := strings.CutPrefix(line, "$ ")
			switch {
			case begins:
				steps = append(steps, Step{Command: command})
			case continued:
				steps[len(steps)-1].Command += line
			case line == ConfirmationPrompt+"yes\n":
				steps[len(steps)-1].Confirms = true
			case strings.TrimSpace(line) != "" && line[0] != '#':
				steps[len(steps)-1].Shown += line
			}
			continued = (begins || continued) && (strings.HasSuffix(line, "\\\n") || strings.HasSuffix(line, "|\n") ||
				strings.Count(steps[len(steps)-1].Command, "'")%2 != 0)
		}
	}
	return steps
}

// Shell describes the bash process in which steps run.
type Shell struct {
	Dir string
	Env []string
	// Prelude runs before the steps.
	Prelude string
	// Replace lists pairs of a text in the page, such as an example's host name, and its replacement.
	Replace []string
}

// onTerminal defines a function that runs a program on a terminal of 100 columns, with util-linux's script.
const onTerminal = `on_terminal() { SHELL=$BASH script -qec "stty cols 100; $(printf '%q ' "$@")" /dev/null </dev/null | tr -d '\r'; }
`

// Run runs the steps in one shell. Each command must print the output shown below it, and must
// succeed unless that output has an error of the AWS CLI or of kmsd.
func (s Shell) Run(t testing.TB, steps []Step) {
	t.Helper()
	if len(steps) == 0 {
		t.Fatal("the page has no commands")
	}
	const end = "\n-- exit code "
	replacer := strings.NewReplacer(s.Replace...)
	var script strings.Builder
	script.WriteString("exec 2>&1\nset -o pipefail\n" + onTerminal + s.Prelude + "\n")
	for _, step := range steps {
		command := replacer.Replace(step.Command)
		if strings.HasPrefix(command, "kmsd explain ") && step.Shown != "" { // pages show its summary, which a pipe does not get
			command = "on_terminal " + command
		}
		if step.Confirms {
			command = "{ " + command + "} <<<yes\n"
		}
		script.WriteString(command + "printf '" + strings.ReplaceAll(end, "\n", `\n`) + "%d\\n' $?\n")
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script.String())
	cmd.Dir, cmd.Env = s.Dir, s.Env
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	rest := string(out)
	for _, step := range steps {
		var got string
		var code int
		got, rest, _ = strings.Cut(rest, end)
		if _, err := fmt.Sscanf(rest, "%d\n", &code); err != nil {
			t.Fatalf("%s did not finish: %v\n%s", step.Command, err, got)
		}
		_, rest, _ = strings.Cut(rest, "\n")
		if (code != 0) != errorLine.MatchString(step.Shown) {
			t.Errorf("%s exited with %d:\n%s", step.Command, code, got)
		}
		if step.Confirms && !strings.Contains(got, ConfirmationPrompt) {
			t.Errorf("%s does not ask for confirmation:\n%s", step.Command, got)
		}
		got = strings.ReplaceAll(got, ConfirmationPrompt, "") // Shown lacks that line too
		shown := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(replacer.Replace(step.Shown))), "…", ".*")
		if !regexp.MustCompile(shown).MatchString(got) {
			t.Errorf("%s shows\n%s\nwant\n%s", step.Command, got, step.Shown)
		}
	}
}

// Block returns the first code block of a language in a text.
func Block(t testing.TB, text, language string) string {
	t.Helper()
	_, rest, found := strings.Cut(text, "```"+language+"\n")
	if !found {
		t.Fatalf("the page has no block of %s", language)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}
