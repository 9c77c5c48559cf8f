package commands

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// An effect is what a command does to its target. It decides what happens if the target is typed empty, or if
// the output is a closed pipe.
type effect int

const (
	reading    effect = iota // the empty target is accepted
	changing                 // it gets a warning
	destroying               // it is refused: the command deletes, disables, erases or rolls back
)

// effects has the values of the tag "effect", which every command with one of targetFlags has, except api.
// flagEffects can raise the effect.
var effects = map[string]effect{"reads": reading, "changes": changing, "destroys": destroying}

// flagEffects has the flags that raise a command's effect, by their first word, as in --remove-alias.
// An entry that begins with a command applies only to that one.
var flagEffects = map[string]effect{
	"set":     changing,
	"cancel":  destroying,
	"discard": destroying,
	"drop":    destroying,
	"finish":  destroying,
	"off":     destroying,
	"remove":  destroying,
	"reset":   destroying,
	"rotate":  destroying,

	"app create --exact":   destroying,
	"team create --exact":  destroying,
	"user create --exact":  destroying,
	"user rotate --invite": destroying,
}

// operationEffects has the beginnings of the names of kmsd api's operations. The others change something.
var operationEffects = map[effect]string{
	reading:    "BatchGet Decapsulate Decrypt Derive Describe Encapsulate Encrypt Generate Get List ReEncrypt Sign Validate Verify",
	destroying: "CancelRotate Delete Disable Disconnect Remove Reset Retire Revoke ScheduleKeyDeletion Stop Unlabel Untag UpdateSecretVersionStage",
}

// effectOf returns the effect of the selected command with its flags.
func effectOf(parsed *kong.Context) effect {
	if api, ok := parsed.Selected().Target.Addr().Interface().(interface{ OperationName() string }); ok {
		return effectOfOperation(api.OperationName())
	}
	command := parsed.Selected().Path()
	result := effects[parsed.Selected().Tag.Get("effect")]
	for _, flag := range parsed.Flags() {
		if !flag.Target.IsZero() {
			word, _, _ := strings.Cut(flag.Name, "-")
			result = max(result, flagEffects[word], flagEffects[command+" --"+word])
		}
	}
	return result
}

func isDryRun(parsed *kong.Context) bool {
	return slices.ContainsFunc(parsed.Flags(), func(flag *kong.Flag) bool { return flag.Name == "dry-run" && !flag.Target.IsZero() })
}

func effectOfOperation(name string) effect {
	for listed, prefixes := range operationEffects {
		for prefix := range strings.FieldsSeq(prefixes) {
			if strings.HasPrefix(name, prefix) {
				return listed
			}
		}
	}
	return changing
}
