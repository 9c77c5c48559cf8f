package commands

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/commandtest"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// treatedAs returns the effect that matches how a line's empty flag is treated. It neither validates nor runs
// the command, so required arguments can be left out.
func treatedAs(t *testing.T, line string) effect {
	t.Helper()
	var warnings strings.Builder
	p := process(nil, io.Discard, &warnings)
	args := strings.Fields(line)
	parsed, err := kong.Trace(ParserFor(args, p), args)
	mustWork(t, err)
	mustWork(t, parsed.Error)
	_, err = parsed.Apply()
	mustWork(t, err)
	if refuseEmptyValues(parsed) != nil {
		return destroying
	}
	warnOfEmptyTargets(parsed, cli.NewStreams(p))
	if warnings.Len() > 0 {
		return changing
	}
	return reading
}

func targetFlagsOf(command *kong.Node) []string {
	names := []string{"endpoint", "profile", "data", "config", "region"}
	return slices.DeleteFunc(names, func(name string) bool { return !commandtest.HasFlag(command, name) })
}

// commandsWithTargets leaves out api, whose effect depends on its operation.
func commandsWithTargets() []*kong.Node {
	return slices.DeleteFunc(Model().Leaves(false), func(command *kong.Node) bool {
		return len(targetFlagsOf(command)) == 0 || command.Path() == "api"
	})
}

func TestEveryCommandWithATargetHasAnEffect(t *testing.T) {
	t.Parallel()
	for _, command := range commandsWithTargets() {
		name := command.Path()
		declared, hasReach := command.Target.Addr().Interface().(target.Command)
		switch got, ok := effects[command.Tag.Get("effect")]; {
		case !ok:
			t.Errorf(`kmsd %s needs the tag effect, with "reads", "changes" or "destroys"`, name)
		case commandtest.Destructive.MatchString(name) && got != destroying:
			t.Errorf("kmsd %s destroys something, by its name", name)
		case hasReach && declared.Reach().Has(target.Changes) && got == reading:
			t.Errorf("kmsd %s changes something, by its reach", name)
		}
	}
}

func TestSuggestedCommandsGetARegionOnlyIfTheyTakeOne(t *testing.T) {
	t.Parallel()
	std := &cli.Streams{Region: "eu-west-1"}
	for _, command := range Model().Leaves(false) {
		line := std.WithTarget("To go on: kmsd " + command.Path() + " NAME")
		if strings.Contains(line, "--region") && !commandtest.HasFlag(command, "region") {
			t.Errorf("kmsd %s must match withoutRegion in the package cli", command.Path())
		}
	}
}

func TestServersAreCommands(t *testing.T) {
	t.Parallel()
	commands := slices.Concat(Model().Leaves(false), Model().Children) // the leaves lack hidden commands
	for _, name := range servers {
		if !slices.ContainsFunc(commands, func(command *kong.Node) bool { return command.Path() == name }) {
			t.Errorf("kmsd %s is no command, so a second signal would end the server that is meant", name)
		}
	}
}

func TestEmptyTargetsOfEveryCommand(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, command := range commandsWithTargets() {
		want := effects[command.Tag.Get("effect")]
		for _, flag := range targetFlagsOf(command) {
			line := command.Path() + " --" + flag + "="
			isAlwaysRefused := slices.Contains(strings.Fields(needsValue[command.Path()]), flag)
			if got := treatedAs(t, line); got != want && !isAlwaysRefused {
				t.Errorf("%s: got effect %d, want %d", line, got, want)
			}
			if treatedAs(t, line+"a") != reading {
				t.Errorf("%sa counts as empty", line)
			}
		}
	}
}

func TestEffectDependsOnFlagsAndOperation(t *testing.T) {
	t.Parallel()
	for want, lines := range map[effect][]string{
		reading:  {"key policy", "api Decrypt", "api ssm:get-parameter"},
		changing: {"key policy --set f", "app rotate", "app rotate --finish=false", "user create --invite", "api CreateKey", "api CancelKeyDeletion"},
		destroying: {
			"app create --exact", "team create --exact", "user create --exact",
			"app rotate --finish", "user rotate --cancel", "user rotate --invite", "secret rotate --discard", "key rotate --off",
			"key update --remove-alias a", "secret put --remove-field a", "rewrap --drop-foreign-keys", "rewrap --drop-other-keys",
			"api DeleteSecret", "api kms:schedule-key-deletion", "api disablekey", "api RevokeGrant",
		},
	} {
		for _, line := range lines {
			if got := treatedAs(t, line+" --region="); got != want {
				t.Errorf("%s: got effect %d, want %d", line, got, want)
			}
		}
	}
}
