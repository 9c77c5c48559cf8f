package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestComplete completes command lines whose last word is unfinished.
func TestComplete(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for line, want := range map[string]string{
		"tok":                               "token",
		"c":                                 "credentials console csr ca config completion", // not "complete", which is for shells
		"config ":                           "get set check",
		"config check --log-l":              "--log-level",
		"server --log-level ":               "debug info warn error",
		"server --log-level=":               "--log-level=debug --log-level=info --log-level=warn --log-level=error",
		"server --log-level=w":              "--log-level=warn",
		"run --secret a -- ls --":           "", // the program's flags
		"run ls --":                         "",
		"run --secret a --keep":             "--keep-credentials",
		"server --log-level warn --log-f":   "--log-format",
		"status --json --endp":              "--endpoint", // no value after --json
		"--nonsense tok":                    "token",
		"completion ":                       "bash zsh fish",
		"completion fish ":                  "",
		"status --endpoint ":                "", // any text
		"account close ":                    "",
		"nonsense --nonsense=":              "",
		"token create --ttl 1h --uses 2 --": "--help --config --data --endpoint --profile --ca-bundle --json --no-sign-request --ttl --uses --cidr",
	} {
		got := runCLI(t, append([]string{"complete", "--"}, strings.Split(line, " ")...)...)
		var words []string
		for answer := range strings.Lines(got.out) {
			word, _, _ := strings.Cut(answer, "\t")
			words = append(words, word)
		}
		if got.code != cli.ExitOK || !slices.Equal(words, strings.Fields(want)) {
			t.Errorf("%q: got %q, want %q", line, words, want)
		}
	}
	if got := runCLI(t, "complete"); got != (result{}) {
		t.Errorf("no words: got %+v", got)
	}
}

func TestCompletionKnowsTheKindOfEachName(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for kind, lines := range map[string][]string{
		"key":       {"key show ", "key alias ", "key move-values a --to ", "encrypt --key ", "secret put a --key=", "app update a --remove-key "},
		"secret":    {"secret get ", "secret diff a ", "secret find --field a ", "run --secret ", "team create a --read-secrets ", "audit search --secret "},
		"parameter": {"parameter get ", "parameter list ", "run --parameter-path "},
		"app":       {"app show ", "app revoke --yes ", "key share a --app "},
		"team":      {"team update ", "user create a --team ", "app update a --remove-team "},
		"": {
			"key create ", "key alias a ", "key import ", "key update a --remove-tag ", "key reset-policy ", "app create ", "team create ",
			"secret get a ", "secret diff a --from ", "secret get a --field ", "login --team ", "run -- ls --secret ", "xks create a --key ",
		},
	} {
		for _, line := range lines {
			words := strings.Split(line, " ")
			got := ""
			if _, query := complete(treeToComplete(words), words); query != nil {
				got = query.kind
			}
			if got != kind {
				t.Errorf("%q: got %q, want %q", line, got, kind)
			}
		}
	}
}

func TestPartialTreeCompletesLikeWholeTree(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	whole := Model().Node
	lines := []string{"", "help", "help key", "--help key", "nonsense", "nonsense key", "KEY", "KEY app", "--key app", "sshagent", "= key"}
	for _, command := range whole.Children {
		lines = append(lines, command.Name)
		for _, child := range command.Children {
			lines = append(lines, command.Name+" "+child.Name)
		}
	}
	for _, line := range lines {
		for _, last := range []string{"", "-", "restore"} {
			words := append(strings.Fields(line), last)
			got, _ := complete(treeToComplete(words), words)
			if want, _ := complete(whole, words); !slices.Equal(got, want) {
				t.Errorf("%q: got %q, want %q", words, got, want)
			}
		}
	}
}

// It is not parallel, because it counts the allocations of the process.
func TestCompletionBuildsLittleOfTheTree(t *testing.T) {
	sweep.Long(t)
	whole := testing.AllocsPerRun(1, func() { Model() })
	for _, line := range []string{"k", "key list --", "help key l"} {
		args := strings.Fields("complete -- " + line)
		if got := testing.AllocsPerRun(1, func() { runCLI(t, args...) }); got > whole/4 {
			t.Errorf("%q takes %.0f allocations, and the whole tree %.0f", line, got, whole)
		}
	}
}
