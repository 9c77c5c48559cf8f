package commands

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/commandtest"
)

// withoutJSON lists the commands that need no --json, by the reason.
var withoutJSON = map[string][]string{
	"serves requests, and only logs":               {"server", "kubernetes run", "k8s-plugin", "disk serve", "ssh-agent", "pkcs11-agent"},
	"writes the format that another program reads": {"encrypt", "decrypt", "sign", "csr", "disk key", "credentials", "api", "completion", "man"},
	"leaves the output to the program":             {"run"},
	"only confirms what it did":                    {"logout", "app delete", "team delete", "disk remove", "kubernetes recover", "kubernetes restore"},
	"guides a person through init and join":        {"setup"},
}

func TestCommandsHaveJSON(t *testing.T) {
	t.Parallel()
	var exempt []string
	for _, commands := range withoutJSON {
		exempt = append(exempt, commands...)
	}
	for _, command := range Model().Leaves(true) {
		if !commandtest.HasFlag(command, "json") && !slices.Contains(exempt, command.Path()) {
			t.Errorf("kmsd %s needs --json, or a reason in withoutJSON", command.Path())
		}
	}
}

func TestDestructiveCommandsHaveYes(t *testing.T) {
	t.Parallel()
	for _, command := range Model().Leaves(true) {
		if (commandtest.Destructive.MatchString(command.Path()) || commandtest.HasFlag(command, "finish")) && !commandtest.HasFlag(command, "yes") {
			t.Errorf("kmsd %s needs cli.Confirmation", command.Path())
		}
	}
}

func TestFlagsHaveBothSpellings(t *testing.T) {
	t.Parallel()
	for _, command := range Model().Leaves(true) {
		for name, other := range otherSpelling {
			if !commandtest.HasFlag(command, name) {
				continue
			}
			args := strings.Fields(command.Path() + " --" + other + " 111122223333")
			parsed, _ := kong.Trace(ParserFor(args, process(nil, io.Discard, io.Discard)), args)
			if parsed.Error != nil || commandtest.HasFlag(command, other) || parsed.Path[len(parsed.Path)-1].Flag.Name != name {
				t.Errorf("%q does not set --%s: %v", args, name, parsed.Error)
			}
		}
	}
}
