package commands

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestWrongGuessesGetAHint(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for line, want := range map[string]string{
		"key describe shop":                  "kmsd key show",
		"help key view":                      "kmsd key show",
		"key versions shop":                  "kmsd key show",
		"key export shop":                    "kmsd key public",
		"key policy get shop":                "kmsd key policy KEY",
		"key create a --key-spec=RSA_2048":   "--type",
		"key create a --rotate":              "--every 1y",
		"key rotate a --enable":              "--every 1y",
		"key list --all":                     "--limit 0",
		"key list --jq .":                    "use --json",
		"key list --endpoint-url x":          "with --endpoint",
		"encrypt --key-id a":                 "with --key",
		"encrypt --encryption-context a=b":   "with --context",
		"secret show a":                      "kmsd secret get",
		"secret set a hunter2":               "kmsd secret put",
		"secret put a --kms-key-id hunter2":  "with --key",
		"auth status":                        "kmsd whoami",
		"random":                             "GenerateRandom",
		"datakey":                            "GenerateDataKey",
		"grant":                              "kmsd key share",
		"logs":                               "kmsd audit search",
		"dev --port 1":                       "--listen",
		"server -dev":                        "kmsd dev",
		"audit search --app a":               "--principal",
		"audit tail --endpoint x":            "kmsd audit search",
		"account create shop":                "no name",
		"api Encrypt -f Plaintext=hunter2":   "one JSON object",
		"kms create-key":                     "kmsd key create",
		"kms generate-mac --message hunter2": "kmsd api",
		"kv get a":                           "kmsd secret get",
		"kv put a password=hunter2":          "kmsd secret put",
		"invite bob":                         "kmsd user create",
		"login --web":                        "--sso",
		"env":                                "kmsd run",
		"transit":                            "kmsd encrypt",
		"version -x":                         "kmsd help version",
		"unseal hunter2":                     "standard input",
		"login https://kms.invalid hunter2":  "standard input",
	} {
		got := runCLI(t, strings.Fields(line)...)
		hasUnwanted := strings.Contains(got.err, "did you mean") || strings.Contains(got.err, "hunter2")
		if got.code != cli.ExitUsage || got.out != "" || !strings.Contains(got.err, want) || hasUnwanted {
			t.Errorf("%s: got %+v, want %s", line, got, want)
		}
	}
	if got := runCLI(t, "man", "--jq"); strings.Contains(got.err, "--json") {
		t.Errorf("the hint names a flag that the command lacks: %s", got.err)
	}
}

func TestHintedCommandsExist(t *testing.T) {
	t.Parallel()
	for _, guess := range guesses {
		regexp.MustCompile(guess.pattern)
		for line := range strings.Lines(guess.hint) {
			_, command, found := strings.Cut(line, ": kmsd ")
			if !found {
				t.Fatalf("%q names no command", line)
			}
			args := strings.Fields(strings.NewReplacer(" ID", " 111122223333", " URL", " https://kms.invalid").Replace(command))
			if _, err := parseArguments(ParserFor(args, process(nil, io.Discard, io.Discard)), args); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
}

func TestUsageErrorsShowTheExample(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, command := range Model().Leaves(true) {
		got := runCLI(t, strings.Fields(command.Path()+" --no-such-flag")...)
		want := "\n  Example: " + command.Tag.Get("example") + "\n  Help: kmsd help " + command.Path() + "\n"
		if got.code != cli.ExitUsage || got.out != "" || !strings.HasSuffix(got.err, want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
	for _, line := range []string{"key create", "token create --uses=101", "key share shop"} {
		if got := runCLI(t, strings.Fields(line)...); got.code != cli.ExitUsage || strings.Count(got.err, "Example: ") != 1 {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}

func TestOtherErrorsShowNoExample(t *testing.T) {
	t.Parallel()
	declined := new(cli.Confirmation).Ask(cli.NewStreams(process(nil, io.Discard, io.Discard)), "")
	for _, err := range []error{declined, io.EOF, cli.Usagef("wrong\nIts own next step")} {
		if needsExample(err) {
			t.Errorf("%q gets an example", err)
		}
	}
}
