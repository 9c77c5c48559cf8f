package keycmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

type updateCmd struct {
	Description *string                   `placeholder:"TEXT" help:"What the key is for. An empty text removes the description."`
	Tag         encryptcmd.ContextEntries `placeholder:"KEY=VALUE" help:"Add a tag, or change its value. kmsd:prefix=PREFIX/ hands the key to the team that owns that prefix. Repeatable."`
	RemoveTag   []string                  `sep:"none" placeholder:"KEY" help:"Remove a tag. Repeatable."`
	RemoveAlias []string                  `sep:"none" placeholder:"NAME" help:"Remove one of this key's names. Whatever uses that name stops working: the command names the stored values among them, and asks first. A script needs --yes if something may break. Repeatable."`
	manyKeys
}

// An updateStep is one call of kmsd key update. done is empty if it is not expected to change anything.
type updateStep struct {
	done, action string
	in           input
}

// Run changes the key. It removes aliases last, so that a command that names the key by one can be repeated after a failure.
func (c *updateCmd) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	if c.namesMany() {
		return c.updateAll(ctx, std)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	removals, err := c.aliasSteps(ctx, std, k)
	if err != nil {
		return err
	}
	before := &details{key: k}
	if c.handsOver() || len(c.RemoveTag) > 0 {
		before.findTags(ctx)
	}
	done, err := c.apply(ctx, k, slices.Concat(c.untagSteps(std, k, before.Tags), c.tagSteps(k, before.Tags), c.descriptionSteps(k), removals))
	if err != nil && len(done) == 0 {
		return err
	}
	if err == nil {
		err = c.report(std, k, done)
	} else {
		err = partlyDone(strings.Join(done, ", "), err)
	}
	// This also follows a failure, because the repeated command would not know the former owner.
	if c.handsOver() || slices.ContainsFunc(c.RemoveTag, ownership.IsTag) {
		k.reportOwnerChange(ctx, std, before.Tags)
	} else if err == nil && len(removals) > 0 {
		k.readOwner(ctx).warn(std)
	}
	return err
}

func (c *updateCmd) report(std *cli.Streams, k *key, done []string) error {
	if c.Description != nil {
		k.Description = *c.Description
	}
	return c.Report(std, k.metadata, "Key %s: %s.", k.ARN, cmp.Or(strings.Join(done, ", "), "nothing to change"))
}

// apply makes the calls until one fails, and returns what they have changed.
func (c *updateCmd) apply(ctx context.Context, k *key, steps []updateStep) (done []string, err error) {
	for _, step := range steps {
		err := k.client.Call(ctx, step.action, step.in, nil)
		if c.handsOver() && step.action == "kms:TagResource" {
			err = handOverAdvice(err)
		}
		if err != nil {
			return done, err
		}
		if step.done != "" {
			done = append(done, step.done)
		}
	}
	return done, nil
}

func (c *updateCmd) checkFlags() error {
	if c.Description == nil && len(c.Tag)+len(c.RemoveTag)+len(c.RemoveAlias) == 0 {
		return cli.Usagef("name a change with --description, --tag, --remove-tag or --remove-alias")
	}
	if len(c.newOwnerValues()) > 1 {
		return cli.Usagef("--tag gives %s two values, and a key has one owner", ownership.Tag)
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

func (c *updateCmd) descriptionSteps(k *key) []updateStep {
	if c.Description == nil {
		return nil
	}
	return []updateStep{{"set the description", "kms:UpdateKeyDescription", input{"KeyId": k.ARN, "Description": *c.Description}}}
}
