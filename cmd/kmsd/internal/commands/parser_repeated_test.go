package commands

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

func TestRepeatedFlagsAreRefused(t *testing.T) {
	t.Parallel()
	p := process(nil, io.Discard, io.Discard)
	for line, flag := range map[string]string{
		"secret put a --env-file hunter2 --env-file b":       "--env-file",
		"audit search --operation hunter2 --operation=Other": "--operation",
		"audit search --key hunter2 --key hunter2 --key b":   "--key",
		"encrypt --key a -o hunter2 --out b":                 "--output",
		"migrate aws --only keys --only secrets":             "--only",
	} {
		args := strings.Fields(line)
		_, err := parseArguments(ParserFor(args, p), args)
		if err == nil || err.Error() != flag+": "+errRepeatedFlag.Error() {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestRepeatedFlagsThatLoseNothingPass(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "kmsd.yaml")
	if err := os.WriteFile(file, []byte("name: file\nseal: file:/seal.key\ncluster:\n  listen: 127.0.0.1:9500\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, variable, flag, want string }{
		{"audit search --key a --key=a --limit 5 --limit 5 --json --json", "", "key", "a"},
		{"audit search --limit 100 --since -1h --limit 1 --since -2h", "", "since", "-2h"},
		{"key list --sort alias --sort state", "", "sort", "state"},
		{"audit search --audit-dir typed", "KMSD_AUDIT_DIR", "audit-dir", "typed"},
		{"audit search --limit 5", "KMSD_AUDIT_DIR", "audit-dir", "variable"},
		{"init --name typed --config " + file, "KMSD_NAME", "name", "typed"},
		{"init --config " + file, "", "name", "file"},
		{"audit tail --data a --data b --region a --region b --config none --config " + file, "", "data", "b"},
		{"secret list --profile a --profile b --ca-bundle a --ca-bundle b", "", "profile", "b"},
		{"encrypt --key a --key b --context a=1 --context b=2", "", "output", "-"},
		{"server --name a --name b --config " + file, "", "name", "b"},
		{"disk key file --name a --name b", "", "name", "b"},
	} {
		args := strings.Fields(c.line)
		parsed, err := parseArguments(ParserFor(args, process(map[string]string{c.variable: "variable"}, io.Discard, io.Discard)), args)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		i := slices.IndexFunc(parsed.Flags(), func(flag *kong.Flag) bool { return flag.Name == c.flag })
		if got := parsed.Flags()[i].Target.String(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.line, got, c.want)
		}
	}
}

// TestNoFlagLosesAValue also fails for a flag whose type accepts none of the sample values.
func TestNoFlagLosesAValue(t *testing.T) {
	t.Parallel()
	parser := newParser(new(commandTree), process(nil, io.Discard, io.Discard))
	for _, command := range parser.Model.Leaves(false) {
		if slices.Contains(servers, command.Path()) || slices.Contains(bootCommands, command.Path()) {
			continue
		}
		for _, flag := range slices.Concat(command.AllFlags(false)...) {
			if mayRepeat(command, flag) {
				continue
			}
			unit := ""
			if kind := flag.Target.Type(); kind == reflect.TypeFor[time.Duration]() || kind == reflect.TypeFor[*time.Duration]() {
				unit = "h"
			}
			args := append(strings.Fields(command.Path()), "--"+flag.Name+"=1"+unit, "--"+flag.Name+"=2"+unit)
			if traced, _ := kong.Trace(parser, args); !errors.Is(traced.Error, errRepeatedFlag) {
				t.Errorf("%q: got %v", args, traced.Error)
			}
		}
	}
}
