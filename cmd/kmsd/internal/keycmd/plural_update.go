package keycmd

import (
	"context"
	"io"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// updateAll makes only the calls that change a key. The call that may take it out of its prefix comes last, so that
// a repeated command finds a key that has failed halfway.
func (c *updateCmd) updateAll(ctx context.Context, std *cli.Streams) error {
	if len(c.RemoveAlias) > 0 {
		return cli.Usagef("--remove-alias needs one key")
	}
	removesOwner := slices.ContainsFunc(c.RemoveTag, ownership.IsTag)
	change := pluralChange{verb: "update", done: "Updated", command: c.command, plan: func(listed *admin.InventoryKey) (steps []updateStep, _ string) {
		k := &key{ARN: listed.KeyARN}
		if c.Description != nil && *c.Description != listed.Description {
			steps = c.descriptionSteps(k)
		}
		untag, tag := c.changedTags(k, listed)
		if removesOwner {
			steps = slices.Concat(steps, tag, untag)
		} else {
			steps = slices.Concat(steps, untag, tag)
		}
		if len(steps) > 0 && listed.State == "PendingDeletion" {
			return nil, stateOf(listed)
		}
		return steps, ""
	}}
	if removesOwner || c.handsOver() {
		change.warn = func([]*admin.InventoryKey) []string {
			return []string{"The tag " + ownership.Tag + " decides which team owns them, and which applications can use them."}
		}
	}
	return c.changeAll(ctx, std, change)
}

// changedTags returns the calls for --remove-tag and for --tag, unless they would change nothing.
func (c *updateCmd) changedTags(k *key, listed *admin.InventoryKey) (untag, set []updateStep) {
	var current partialList[tag]
	for _, t := range listed.Tags {
		current.Items = append(current.Items, tag{t.Key, t.Value})
	}
	if slices.Contains(listed.Denied, keylist.ReadTags) {
		current.failure = "no permission"
	}
	quiet := &cli.Streams{Err: io.Discard}
	untag = slices.DeleteFunc(c.untagSteps(quiet, k, current), func(s updateStep) bool { return s.done == "" })
	set = c.tagSteps(k, current)
	differs := len(set) > 1
	for name, value := range c.Tag {
		if ownership.IsTag(name) {
			name = ownership.Tag
		}
		differs = differs || !slices.Contains(current.Items, tag{name, value})
	}
	if !differs {
		return untag, nil
	}
	return untag, set
}

func (c *updateCmd) command(argument string) safetext.Command {
	command := keyCommand("update", argument)
	if c.Description != nil {
		command = command.Flag("--description", *c.Description)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Tag)) {
		command = command.Flag("--tag", name+"="+c.Tag[name])
	}
	for _, name := range c.RemoveTag {
		command = command.Flag("--remove-tag", name)
	}
	return command
}
