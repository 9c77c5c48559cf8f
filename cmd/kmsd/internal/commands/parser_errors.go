package commands

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
)

// storesValue lists the commands to which users may pass a secret as an argument by mistake.
var storesValue = []string{"secret put", "parameter put"}

// These match parts of kong's messages, for which it has no error types.
var (
	suggestion  = regexp.MustCompile(`, did you mean (one of )?("[a-z0-9-]+"(, )?)+\?$`)
	invalidFlag = regexp.MustCompile(`^--[a-z0-9-]+:`)
)

// describeParseError adds advice to the error about a word that the parser does not accept, and removes
// a word that may be a secret.
func describeParseError(err error) error {
	if strings.Contains(err.Error(), invitation.Prefix) {
		return errors.New("an invitation is secret, so it is no argument: run kmsd login URL < FILE")
	}
	failed, ok := errors.AsType[*kong.ParseError](err)
	if !ok || failed.Context == nil || failed.Context.Error == nil {
		return err
	}
	node, text := cmp.Or(failed.Context.Selected(), failed.Context.Model.Node), err.Error()
	help := strings.TrimSpace("kmsd help " + node.Path())
	switch {
	case slices.Contains(storesValue, node.Path()):
		problem := "unexpected argument or flag" + suggestion.FindString(text)
		if flag := invalidFlag.FindString(text); flag != "" {
			problem = flag + " missing or invalid value"
		}
		return fmt.Errorf("%s\nThe value to store comes from standard input, a file or a prompt, never from an argument. See %s", problem, help)
	case node.Path() == "api" && strings.HasPrefix(text, "unexpected argument"):
		return errors.New("unexpected argument: pass the request as one argument in single quotes, or on standard input")
	case len(node.Children) == 0:
		return describeInvalidValue(node, err)
	}
	word := strings.TrimPrefix(suggestion.ReplaceAllString(text, ""), "unexpected argument ")
	if commands := commandsNamed(node, word); commands != "" {
		return fmt.Errorf("unexpected argument %s, did you mean %s?", word, commands)
	}
	return fmt.Errorf("%w\n%s lists the commands", err, help)
}
