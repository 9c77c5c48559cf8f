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

// aliasSteps asks for confirmation, and returns the calls for --remove-alias.
func (c *updateCmd) aliasSteps(ctx context.Context, std *cli.Streams, k *key) (steps []updateStep, err error) {
	aliases, err := k.ownAliases(ctx, std, c.RemoveAlias)
	if err != nil || len(aliases) == 0 {
		return nil, err
	}
	if err := c.confirmRemoval(ctx, std, k, aliases); err != nil {
		return nil, err
	}
	aliases, err = k.ownAliases(ctx, std, aliases) // one may have moved while the question was open
	for _, alias := range aliases {
		steps = append(steps, updateStep{"removed " + alias, "kms:DeleteAlias", input{"AliasName": alias}})
	}
	return steps, err
}

// ownAliases returns the aliases that exist. It checks that each names this key, because DeleteAlias takes no key.
func (k *key) ownAliases(ctx context.Context, std *cli.Streams, names []string) (aliases []string, err error) {
	for _, name := range names {
		alias := kmsclient.KeyID(name)
		named, err := describe(ctx, k.client, alias)
		switch {
		case kmsclient.CauseOf(err) == kmsclient.KeyNotFound:
			fmt.Fprintf(std.Err, "kmsd: warning: %s does not exist\n", alias)
		case err != nil:
			return nil, err
		case named.ARN != k.ARN:
			return nil, refusef("%s names another key, %s, so nothing was changed", alias, named.ARN)
		case !slices.Contains(aliases, alias):
			aliases = append(aliases, alias)
		}
	}
	return aliases, nil
}

// confirmRemoval names the values that store the aliases and those whose rights test them, and warns of a key without a name.
func (c *updateCmd) confirmRemoval(ctx context.Context, std *cli.Streams, k *key, aliases []string) error {
	checked := sayIfSlow(std, "who and what uses "+strings.Join(aliases, " or "))
	d := k.details(ctx, callers.Timeout)
	ctx, cancel := context.WithTimeout(ctx, callers.Timeout)
	defer cancel()
	values := k.valuesStoring(ctx, aliases...)
	lost := d.lossesWithout(ctx, aliases...)
	checked()

	t := k.newTable(std.ErrOnTerminal())
	t.add("Key", k.ARN)
	losesLastName := d.addLastName(t, aliases, std.Target)
	t.addLines("Store the name", values.Items, len(values.Items), values.gap)
	target := std.Target
	if c.Region != "" || strings.HasPrefix(c.Key, "arn:") {
		target += " --region " + k.client.Region()
	}
	d.addRepair(t, values.Items, aliases, target)
	lost.addTo(t, "access", "their rights test the name: "+shareAdvice(k.ARN))
	if d.mayHaveForeignValues() {
		t.unlisted = append(t.unlisted, "other accounts' values that store the name")
	}
	effect := "Whatever uses " + strings.Join(aliases, " or ") + " stops working."
	return confirmChange(std, &c.Confirmation, t, effect, losesLastName || values.mayHaveItems() || lost.any() || len(t.unlisted) > 0)
}

// addLastName warns if the key would have no name left, and reports whether it has warned. A key that is pending
// deletion can get no other name.
func (d *details) addLastName(t *table, removed []string, target string) bool {
	keepsName := slices.ContainsFunc(d.Aliases.Items, func(alias string) bool { return !slices.Contains(removed, alias) })
	if keepsName || d.Aliases.failure != "" || d.isDeleted() {
		return false
	}
	t.add("Last name", "the key would have no name, but older data still needs it. If a new key gets the name, deleting that key does not erase the older data")
	t.add("To keep a name", safetext.NewCommand("kmsd key alias", d.ARN, cli.KeyName(removed[0])+"-old").String()+target)
	return true
}

// addRepair says how to give values another name of the key.
func (d *details) addRepair(t *table, values, removed []string, target string) {
	if len(values) == 0 {
		return
	}
	t.add("", "they stay readable, but writing them fails, or uses the next key that gets the name")
	name := d.ARN
	if i := slices.IndexFunc(d.Aliases.Items, func(alias string) bool { return !slices.Contains(removed, alias) }); i >= 0 {
		name = d.Aliases.Items[i]
	}
	for _, kind := range []string{"secret", "parameter"} {
		if slices.ContainsFunc(values, func(value string) bool { return strings.HasPrefix(value, kind+" ") }) {
			t.add("To repair each", fmt.Sprintf("kmsd %s get NAME%s | kmsd %[1]s put NAME --key %[3]s%[2]s", kind, target, name))
		}
	}
}
