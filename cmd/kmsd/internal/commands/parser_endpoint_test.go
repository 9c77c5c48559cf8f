package commands

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestRepeatedEndpointFlag(t *testing.T) {
	t.Parallel()
	const replaced, added = "[b c]", "[a b c]"
	env := map[string]string{"KMSD_ENDPOINT": "variable"}
	for command, want := range map[string]string{
		"account revoke-sessions": replaced, "kmip client list": replaced, "console": replaced, "doctor": replaced,
		"secret list": added, "decrypt": added,
	} {
		args := strings.Fields(command + " --endpoint a --endpoint b,c")
		parsed, err := parseArguments(ParserFor(args, process(env, io.Discard, io.Discard)), args)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(parsed.Selected().Target.FieldByName("Endpoint")); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}
