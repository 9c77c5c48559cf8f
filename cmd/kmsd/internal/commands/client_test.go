package commands

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestClientTreeFollowsTheWholeTree(t *testing.T) {
	t.Parallel()
	var names []string
	for field := range reflect.TypeFor[clientTree]().Fields() {
		names = append(names, strings.ToLower(field.Name))
		whole, _ := reflect.TypeFor[commandTree]().FieldByName(field.Name)
		doesLess := field.Name == "Run" || field.Name == "Whoami"
		if field.Type != whole.Type || field.Tag.Get("effect") != whole.Tag.Get("effect") || (field.Tag != whole.Tag && !doesLess) {
			t.Errorf("%s differs between the trees", field.Name)
		}
	}
	listed := commandsIn(clientOverview)
	slices.Sort(names)
	slices.Sort(listed)
	if !slices.Equal(names, listed) {
		t.Errorf("the overview lists %q, want %q", listed, names)
	}
}

func TestClientRefusesWhatItLacks(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"key list": "key", "help dev": "dev", "-h k8s-plugin": "k8s-plugin", "man --help": "man",
		"run --file A=secret:a -- a": "run --file", "run --secret a --watch=1m -- a": "run --watch", "run --file-dir d": "run --file-dir",
		"": "", "help": "", "typo": "", "secret get key": "", "secret put a --file f": "", "run --secret key -- a --watch": "",
	} {
		err := refuseOutsideClient(strings.Fields(line))
		if (want == "" && err != nil) || (want != "" && fmt.Sprint(err) != "kmsd "+want+" needs Linux or WSL") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}

func TestClientHidesLinuxFlags(t *testing.T) {
	t.Parallel()
	parser := ParserFor([]string{"run"}, cli.Process{})
	if err := hideLinuxFlags(parser); err != nil {
		t.Fatal(err)
	}
	var hidden []string
	for _, flag := range childOf(parser.Model.Node, "run").Flags {
		if flag.Hidden {
			hidden = append(hidden, "--"+flag.Name)
		}
	}
	if !slices.Equal(hidden, linuxFlags) {
		t.Errorf("got %q, want %q", hidden, linuxFlags)
	}
}

func TestClientMarksAdviceThatNeedsLinux(t *testing.T) {
	t.Parallel()
	for message, added := range map[string]string{
		"Run kmsd whoami, or: kmsd explain ann\n":                       "  kmsd explain needs Linux or WSL.\n",
		"Run kmsd status on a node. Then run: kmsd key list\n":          "  kmsd key needs Linux or WSL.\n",
		"Compare it with what kmsd ca --fingerprint prints on a node\n": "",
		"kmsd is ready. To list them: kmsd secret list\n":               "",
		"kmsd: run: name what it gets, with --env or --file\n":          "  kmsd run --file needs Linux or WSL.\n",
		"kmsd: a terminal may cut the value: pass --file\n":             "",
		"Did kmsd ca print that? ":                                      "",
	} {
		var out strings.Builder
		fmt.Fprint(adviceMarker{&out}, message)
		if out.String() != message+added {
			t.Errorf("got %q", &out)
		}
	}
}
