package keycmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/clientcmd"
	"github.com/kmsd/kmsd/internal/apis/ownership"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

type updateCmd struct {
	Description *string                  `placeholder:"TEXT" help:"What the key is for. An empty text removes the description."`
	Tag         clientcmd.ContextEntries `placeholder:"KEY=VALUE" help:"Add a tag, or change its value. kmsd:prefix=PREFIX/ hands the key to the team that owns that prefix. Repeatable."`
	RemoveTag   []string                 `sep:"none" placeholder:"KEY" help:"Remove a tag. Repeatable."`
	RemoveAlias []string                 `sep:"none" placeholder:"NAME" help:"Remove one of this key's names. Whatever uses that name stops working: the command names the stored values among them, and asks first on a terminal. Repeatable."`
	oneKey
	cli.Confirmation
}

// An updateStep is one call of kmsd key update.
type updateStep struct {
	done, action string
	in           input
}

// Run changes the key. It removes aliases last, so that a command that names the key by one can be repeated after a failure.
func (c *updateCmd) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	removals, err := c.aliasSteps(ctx, std, k)
	if err != nil {
		return err
	}
	var done []string
	for _, step := range append(c.keySteps(k), removals...) {
		err := k.client.Call(ctx, step.action, step.in, nil)
		if c.handsOver() && step.action == "kms:TagResource" {
			err = handOverAdvice(err)
		}
		if err != nil && len(done) > 0 {
			return partlyDone(strings.Join(done, ", "), err)
		}
		if err != nil {
			return err
		}
		done = append(done, step.done)
	}
	if c.Description != nil {
		k.Description = *c.Description
	}
	if c.handsOver() || slices.ContainsFunc(c.RemoveTag, ownership.IsTag) {
		k.reportNewOwner(ctx, std)
	} else if len(removals) > 0 {
		k.readOwner(ctx).warn(std)
	}
	return c.Report(std, k.metadata, "Key %s: %s.", k.ARN, cmp.Or(strings.Join(done, ", "), "nothing to change"))
}

func (c *updateCmd) handsOver() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.Tag)), ownership.IsTag)
}

func (c *updateCmd) checkFlags() error {
	if c.Description == nil && len(c.Tag)+len(c.RemoveTag)+len(c.RemoveAlias) == 0 {
		return cli.Usagef("name a change with --description, --tag, --remove-tag or --remove-alias")
	}
	for _, name := range c.RemoveTag {
		if _, set := c.Tag[name]; set {
			return cli.Usagef("the tag %q is both set and removed", name)
		}
	}
	for _, name := range c.RemoveAlias {
		if !validAlias(kmsclient.KeyID(name)) {
			return cli.Usagef("--remove-alias: %w", errInvalidName)
		}
	}
	return nil
}

func (c *updateCmd) keySteps(k *key) (steps []updateStep) {
	if len(c.RemoveTag) > 0 {
		steps = append(steps, updateStep{"removed tags", "kms:UntagResource", input{"KeyId": k.ARN, "TagKeys": c.RemoveTag}})
	}
	var tags []input
	for _, name := range slices.Sorted(maps.Keys(c.Tag)) {
		tags = append(tags, input{"TagKey": name, "TagValue": c.Tag[name]})
	}
	if len(tags) > 0 {
		steps = append(steps, updateStep{"set tags", "kms:TagResource", input{"KeyId": k.ARN, "Tags": tags}})
	}
	if c.Description != nil {
		steps = append(steps, updateStep{"set the description", "kms:UpdateKeyDescription", input{"KeyId": k.ARN, "Description": *c.Description}})
	}
	return steps
}
