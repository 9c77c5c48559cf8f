package commands

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestOverview(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, line := range []string{"", "help", "--help", "-h", "help help", "help --help"} {
		if got := runCLI(t, strings.Fields(line)...); got != (result{out: overview}) {
			t.Errorf("%q: got %+v", line, got)
		}
	}
	if strings.Count(overview, "\n") > 36 || regexp.MustCompile(`.{81}`).MatchString(overview) {
		t.Error("help.txt exceeds 36 lines of 80 columns")
	}
	for _, command := range commandsOf(Model().Node) {
		if !slices.Contains(commandsIn(overview), command.text) {
			t.Errorf("help.txt lacks %s", command.text)
		}
	}
}

func TestGroupHelp(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, command := range Model().Leaves(true) {
		if group := command.Parent.Path(); group != "" {
			if got := runCLI(t, strings.Fields(group)...); got.code != cli.ExitOK || !strings.Contains(got.out, "\n  "+command.Path()+" ") {
				t.Errorf("kmsd %s does not list %s: %+v", group, command.Name, got)
			}
		}
	}
}

func TestHelpCommand(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for line, command := range map[string]string{
		"help key": "key", "key help": "key", "key help list": "key list", "help kmip client create": "kmip client create",
		"help dev false": "dev", "help dev -- false": "dev",
	} {
		if got := runCLI(t, strings.Fields(line)...); got.code != cli.ExitOK || got != runCLI(t, strings.Fields(command+" --help")...) {
			t.Errorf("%s: got %+v", line, got)
		}
	}
	if got := runCLI(t, "inspect", "help"); got.code != cli.ExitFailed {
		t.Errorf("a file named help: got %+v", got)
	}
}

func TestTyposGetASuggestion(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for line, want := range map[string]string{
		"stauts": `"status"`, "help stauts": `"status"`, "key lsit": `"list"`, "status --endpont x": `"--endpoint"`,
		"search": "kmsd audit search", "kmip renew": "kmsd kmip client renew", "nonsense": "kmsd help lists", "key nonsense": "kmsd help key lists",
	} {
		if got := runCLI(t, strings.Fields(line)...); got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%s: got %+v, want %s", line, got, want)
		}
	}
}

func TestParseErrorsOmitValues(t *testing.T) {
	t.Parallel()
	type group struct {
		Put, Find struct {
			Name string `arg:""`
			cli.Format
		} `cmd:""`
	}
	var tree struct {
		Secret, Parameter group `cmd:""`
	}
	for _, command := range storesValue {
		for extra, want := range map[string]string{
			"ZZZ": "standard input", "-ZZZ": "", "--ZZZ": "", "-- ZZZ": "", "--value=ZZZ": "", "--json=ZZZ": "--json:", "--jsonZ": `"--json"`,
		} {
			_, err := parseArguments(newParser(&tree, process(nil, io.Discard, io.Discard)), strings.Fields(command+" name "+extra))
			if err == nil || strings.Contains(err.Error(), "Z") || !strings.Contains(err.Error(), want) {
				t.Errorf("%s name %s: got %v", command, extra, err)
			}
		}
	}
}
