package keycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// minMaterialDigits is how much of a material's ID a ciphertext has, and so kmsd inspect shows.
const minMaterialDigits = 32

const retireEffect = `
That includes files, rows, their backups, and AWS's data under an external key store (XKS).
Disks, Kubernetes' API server, Vault's auto-unseal and another cluster's seal fail only at their next start:
move them to the current material first.
Stored secrets, parameters and KMIP objects stay readable.`

type retireCmd struct {
	Material []string `sep:"none" placeholder:"ID" help:"Only this material. Repeatable. Default: all earlier materials, or with --undo those that were retired last."`
	Undo     bool     `help:"Let retired material decrypt again."`
	cli.Confirmation
	oneKey
}

// retirement is what kmsd key retire-material --json prints.
type retirement struct {
	metadata
	// Changed has the materials that the command has retired or reinstated.
	Changed []string `json:"keyMaterialIds"`
}

// Run changes only the materials that it has listed, whatever happens to the key while it asks.
func (c *retireCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if err := c.checkKey(k); err != nil {
		return err
	}
	all, err := k.materials(ctx)
	if err != nil {
		return err
	}
	chosen, err := c.choose(k, all)
	if err != nil {
		return err
	}
	out := retirement{k.metadata, []string{}}
	if len(chosen) == 0 {
		return c.Report(std, out, "Nothing to change: %s has retired %d of its %d materials.", c.Key, len(retiredAmong(all)), len(all))
	}
	if err := c.confirm(ctx, std, k, chosen); err != nil {
		return err
	}
	for _, m := range chosen {
		out.Changed = append(out.Changed, m.ID)
	}
	if err := k.client.SetRetirement(ctx, k.ARN, out.Changed, !c.Undo); err != nil {
		return err
	}
	if c.JSON {
		return std.JSON(out)
	}
	return c.print(std, k, chosen)
}

// print reports the change. Its undo names the key's ARN and the materials, so it stays right in any Region and at any later time.
func (c *retireCmd) print(std *cli.Streams, k *key, changed []generation) (err error) {
	undo := safetext.NewCommand("kmsd key retire-material", k.ARN).Trusted("--undo")
	for i, m := range changed {
		undo = undo.Flag("--material", m.ID)
		changed[i].Retired = kmsclient.Time{} // it is from before the change
	}
	name := safetext.Line(c.Key)
	if c.Undo {
		_, err = fmt.Fprintf(std.Out, "%s decrypts with this material again:%s\n", name, listed(changed))
	} else {
		_, err = fmt.Fprintf(std.Out, "%s has retired this material:%s\nTo undo that: %s%s\n", name, listed(changed), undo, std.Target)
	}
	return err
}

func (c *retireCmd) checkKey(k *key) error {
	primary := k.regions.PrimaryKey.ARN
	switch {
	case k.managedByAWS:
		return refusef("%s is an AWS managed key, whose material cannot be retired", c.Key)
	case !k.canRotate():
		return refusef("%s cannot rotate, so it has no earlier material\n%s", c.Key, replacementAdvice)
	case primary != "" && primary != k.ARN:
		return refusef("%s is a replica. Name its primary key, which covers all Regions: %s", c.Key, primary)
	case k.isDeleted():
		return refusef("%s is pending deletion\nTo keep it: %s", c.Key, safetext.NewCommand("kmsd key undelete", c.Key))
	}
	return nil
}

// choose returns the materials to change.
func (c *retireCmd) choose(k *key, all []generation) (chosen []generation, err error) {
	switch {
	case len(c.Material) > 0:
		chosen, err = c.named(k, all)
	case c.Undo:
		chosen, err = c.retiredLast(all)
	default:
		chosen, err = c.earlier(k, all)
	}
	return slices.DeleteFunc(chosen, func(m generation) bool { return m.isRetired() != c.Undo }), err
}

// earlier returns the materials from before the current one.
func (c *retireCmd) earlier(k *key, all []generation) ([]generation, error) {
	earlier := slices.DeleteFunc(slices.Clone(all), func(m generation) bool { return !m.isEarlier() })
	if len(earlier) == 0 {
		return nil, refusef("%s has no earlier material\n%s", c.Key, k.rotateFirst())
	}
	if last := earlier[len(earlier)-1]; slices.Index(all, last) > slices.IndexFunc(all, generation.isCurrent) {
		return nil, refusef("%s is back at older material, as after a rollback, so this would retire the newer %s\n%s", c.Key, last.ID, k.rotateFirst())
	}
	return earlier, nil
}

func (k *key) rotateFirst() string {
	rotate := safetext.NewCommand("kmsd key rotate", k.ARN)
	if k.isImported() {
		rotate = rotate.Trusted("--material FILE")
	}
	return "Rotate the key and move its data first: " + rotate.String()
}

// named returns the materials of --material.
func (c *retireCmd) named(k *key, all []generation) (named []generation, err error) {
	for _, id := range c.Material {
		i := slices.IndexFunc(all, func(m generation) bool { return strings.HasPrefix(m.ID, strings.ToLower(id)) })
		switch {
		case len(id) < minMaterialDigits:
			return nil, cli.Usagef("--material takes a material's ID, or its first %d digits", minMaterialDigits)
		case i < 0:
			return nil, refusef("%s has no material %q", c.Key, id)
		case !c.Undo && !all[i].isEarlier():
			return nil, refusef("%s is the current or pending material of %s\n%s", id, c.Key, k.rotateFirst())
		case !slices.Contains(named, all[i]):
			named = append(named, all[i])
		}
	}
	return named, nil
}

// retiredLast returns the materials of the latest retirement. An earlier one may have answered another theft, and
// a script that repeats the command must not reach it.
func (c *retireCmd) retiredLast(all []generation) ([]generation, error) {
	retired := retiredAmong(all)
	if len(retired) == 0 {
		return nil, nil
	}
	date := slices.MaxFunc(retired, func(a, b generation) int { return a.Retired.Compare(b.Retired.Time) }).Retired
	last := slices.DeleteFunc(slices.Clone(retired), func(m generation) bool { return !m.Retired.Equal(date.Time) })
	if c.Yes && len(last) < len(retired) {
		return nil, refusef("%s has retired material at different times, so name it with --material, or leave out --yes:%s", c.Key, listed(retired))
	}
	return last, nil
}

// confirm asks, unless --yes is given. Before a retirement, it shows what depends on the key.
func (c *retireCmd) confirm(ctx context.Context, std *cli.Streams, k *key, chosen []generation) error {
	if c.Yes {
		return nil
	}
	name := "Key " + safetext.Line(k.ARN) + ":\n"
	if c.Undo {
		heading := "This material decrypts again in every Region, also what a thief has forged with it:"
		return c.Ask(std, name+heading+listed(chosen))
	}
	checked := sayIfSlow(std, "who and what uses "+c.Key)
	d := k.details(ctx, callers.Timeout)
	checked()
	if err := std.ErrTable(d.rows(std.ErrOnTerminal())...); err != nil {
		return err
	}
	heading := "What was encrypted with this material stops decrypting, in every Region:"
	return c.Ask(std, name+heading+listed(chosen)+retireEffect)
}

// listed puts each material on a new line.
func listed(materials []generation) (text string) {
	for _, m := range materials {
		text += "\n  " + safetext.Line(m.String())
	}
	return text
}
