package commandtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// commandLines matches the kmsd command lines in a help text, without shell redirections and pipes.
var commandLines = regexp.MustCompile(`\bkmsd [^>|)\n]+`)

// TestExamples checks that the help of each command shows an example, and that the example parses.
func TestExamples(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	model := commandModel()
	wantExamplesParse(t, "", model.Detail)
	for _, command := range model.Leaves(true) {
		got := runCLI(t, append(strings.Fields(command.Path()), "--help")...)
		_, example, found := strings.Cut(got.out, "\nExample:\n\n    ")
		example, _, _ = strings.Cut(example, "\n")
		if got.code != cli.ExitOK || !found || !strings.Contains(example, "kmsd "+command.Path()) {
			t.Errorf("%s: the help shows the example %q", command.Path(), example)
			continue
		}
		wantExamplesParse(t, command.Path(), example)
	}
}

// wantExamplesParse parses all examples in a text.
func wantExamplesParse(t *testing.T, command, text string) {
	t.Helper()
	real := strings.NewReplacer("/etc/kmsd/kmsd.yaml", "../../../../deploy/kmsd.yaml", "kmsd1.EXAMPLE", trust.NewToken([32]byte{}).Text())
	lines := commandLines.FindAllString(text, -1)
	if len(lines) == 0 {
		t.Errorf("%s: no example in %q", command, text)
	}
	for _, line := range lines {
		line = real.Replace(line)
		parsed, err := parse(t, strings.Fields(line)[1:]...)
		if err != nil {
			t.Errorf("%s: %s: %v", command, line, err)
		} else if command != "" && parsed.Selected().Path() != command {
			t.Errorf("%s: %s is an example of %s", command, line, parsed.Selected().Path())
		}
	}
}
