package backupcmd

import (
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// handOverAdvice introduces the result of handOverCommands.
const handOverAdvice = "No team owns a restored key, because its tag " + ownership.Tag + " is left out. " +
	"Check the key's policy, and that this is still the right prefix. Then hand it over with:"

// withoutOwnerTag returns the tags of a restored key. With the owner's tag, a team could enable and use the key
// before an administrator has set its policy.
func withoutOwnerTag(tags []fsm.Tag) []fsm.Tag {
	return slices.DeleteFunc(slices.Clone(tags), func(t fsm.Tag) bool { return ownership.IsTag(t.Key) })
}

// handOverCommands returns a command for each owner's tag that a key has in the source.
func handOverCommands(source *fsm.View, key *fsm.Key) (commands []string) {
	values := ownership.Values(source.Tags(key.Region, key.ID), func(t fsm.Tag) (string, string) { return t.Key, t.Value })
	for _, value := range values {
		if value == "" {
			continue // it names no owner
		}
		commands = append(commands, safetext.NewCommand("kmsd key update", key.ARN()).Flag("--tag", ownership.Tag+"="+value).String())
	}
	return commands
}

func (w listWriter) handOvers(commands []string) {
	if len(commands) > 0 {
		w.printf("%s\n", handOverAdvice)
	}
	for _, command := range commands {
		w.command(command)
	}
}
