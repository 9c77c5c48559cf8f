package commands

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	trustFlags    = "audience branch environment github issuer kubernetes subject"
	groupFlags    = "audience group groups-claim issuer"
	keyStoreFlags = "key principal region via"
	// targetFlags select what a command acts on. Whether they may be empty depends on its effect.
	targetFlags = "config data endpoint profile region"
)

// needsValue lists, by command, the flags without which it grants or revokes more, and the arguments that name
// a node. An empty value usually comes from a shell variable that is not set, and must not count as absent.
// Scripts may leave other flags empty, except targetFlags.
var needsValue = map[string]string{
	"app create":         trustFlags + " team",
	"app update":         trustFlags + " remove-team team",
	"kmip client revoke": "fingerprint",
	"leave":              "node",
	"migrate aws":        "key",
	"migrate vault":      "key",
	"remove-peer":        "id",
	"team create":        groupFlags,
	"team update":        groupFlags + " remove-group remove-policy",
	"user block":         "issuer",
	"user unblock":       "issuer",
	"token create":       "cidr",
	"xks create":         keyStoreFlags,
	"xks set":            keyStoreFlags,
}

// refuseEmptyValues applies needsValue to the command line, and adds targetFlags if the command destroys something.
func refuseEmptyValues(parsed *kong.Context) error {
	if parsed.Selected() == nil {
		return nil
	}
	names := needsValue[parsed.Selected().Path()]
	if effectOf(parsed) == destroying {
		names += " " + targetFlags
	}
	if empty := typedEmpty(parsed, names); len(empty) > 0 {
		return errors.New(describeEmpty(empty[0]))
	}
	return nil
}

// warnOfEmptyTargets prints a warning for each empty one of targetFlags, if the command changes something.
func warnOfEmptyTargets(parsed *kong.Context, std *cli.Streams) {
	if effectOf(parsed) != changing {
		return
	}
	for _, value := range typedEmpty(parsed, targetFlags) {
		fmt.Fprintln(std.Err, "kmsd: warning:", describeEmpty(value))
	}
}

// typedEmpty returns those of the named flags and arguments that the command line itself leaves blank.
func typedEmpty(parsed *kong.Context, names string) (empty []*kong.Value) {
	for _, element := range parsed.Path {
		value := element.Positional
		if element.Flag != nil && !element.Resolved {
			value = element.Flag.Value
		}
		if value != nil && slices.Contains(strings.Fields(names), value.Name) && isBlank(value.Target) {
			empty = append(empty, value)
		}
	}
	return empty
}

func describeEmpty(value *kong.Value) string {
	if value.Flag == nil {
		return fmt.Sprintf("the argument <%s> is empty: give it a value", value.Name)
	}
	text := fmt.Sprintf("--%s is empty: give it a value, or leave it out", value.Name)
	if variables := value.Flag.Envs; len(variables) > 0 { // the empty flag may have been meant to override it
		text += " to use " + variables[0] + " or the default"
	}
	return text
}

// isBlank reports whether a string is blank, or a list is empty or has a blank item.
func isBlank(value reflect.Value) bool {
	if value.Kind() != reflect.Slice {
		return strings.TrimSpace(value.String()) == ""
	}
	for _, item := range value.Seq2() {
		if isBlank(item) {
			return true
		}
	}
	return value.Len() == 0
}
