package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// manyKeys is embedded by the commands that ask before they change keys.
type manyKeys struct {
	cli.Confirmation
	oneKey
}

func (c *oneKey) readsInput() bool { return c.Key == "-" }

// namesPrefix is false for alias/NAME/, which remains the way to name such a key.
func (c *oneKey) namesPrefix() bool {
	return strings.HasSuffix(c.Key, "/") && kmsclient.KeyID(c.Key) != c.Key
}

func (c *oneKey) namesMany() bool { return c.readsInput() || c.namesPrefix() }

// A selection has the keys that a command's argument names, each of them once.
type selection struct {
	client *kmsclient.Client
	keys   []admin.InventoryKey
	// missing has the names on standard input that match no key.
	missing []string
	// unreadable counts the keys that may belong to the prefix.
	unreadable int
}

func (c *manyKeys) selectKeys(ctx context.Context, std *cli.Streams, command func(string) safetext.Command) (s *selection, err error) {
	var names []string
	if c.readsInput() {
		std.ReserveInput()
		if names, err = cli.Interruptible(ctx, func() ([]string, error) { return readKeyNames(std.In) }); err != nil {
			return nil, err
		}
	}
	s = new(selection)
	if s.client, err = c.Connect(ctx, std); err != nil {
		return nil, err
	}
	defer sayIfSlow(std, "the keys")()
	if c.readsInput() {
		return s, s.findNamed(ctx, names)
	}
	switch _, err := describe(ctx, s.client, c.Key); {
	case err == nil, kmsclient.CauseOf(err) == kmsclient.AccessDenied:
		return nil, c.refuseAmbiguous(std, command)
	case kmsclient.CauseOf(err) != kmsclient.KeyNotFound:
		return nil, err
	}
	return s, s.findOwned(ctx, c.Key)
}

// checkTagPrefix refuses a prefix that would also select its neighbors, as prod/pay does prod/payroll/. Unlike a
// team's prefix, it may be the directory of any name.
func checkTagPrefix(prefix string) error {
	switch {
	case !strings.HasSuffix(prefix, "/") || !target.BareName.MatchString(prefix):
		return errors.New("write a prefix such as pay/ or prod/pay/, with a slash at the end")
	case strings.HasPrefix(prefix, awstypes.AliasPrefix):
		return errors.New("write the prefix without alias/")
	}
	return nil
}

// findOwned selects the keys whose tag kmsd:prefix is a prefix or one below it.
func (s *selection) findOwned(ctx context.Context, prefix string) error {
	if err := checkTagPrefix(prefix); err != nil {
		return cli.Usagef("%w", err)
	}
	all, err := keylist.List(ctx, s.client.Do, admin.ListKeyInventoryRequest{OwnedBy: &prefix}, 0)
	if err != nil {
		return err
	}
	if len(all.Keys) == 0 {
		return refusef("no key that you may see in %s has %s in its tag %s", s.client.Region(), prefix, ownership.Tag)
	}
	s.keys, s.unreadable = all.Keys, all.Unreadable[keylist.ReadTags]
	return nil
}

func (c *manyKeys) refuseAmbiguous(std *cli.Streams, command func(string) safetext.Command) error {
	list := c.withTarget(std, safetext.NewCommand("kmsd key list").Flag("--prefix", c.Key))
	return refusef("%s is a prefix, but also the name of a key\nFor that key: %s\nFor the keys of the prefix: %s | %s", c.Key,
		c.withTarget(std, command(kmsclient.KeyID(c.Key))), list, c.withTarget(std, command("-").Trusted("--yes")))
}

// keyCommand begins a suggested command on a key, a prefix or standard input.
func keyCommand(name, argument string) safetext.Command {
	if argument == "-" {
		return safetext.NewCommand("kmsd key " + name + " -")
	}
	return safetext.NewCommand("kmsd key "+name, argument)
}

// withTarget makes a suggested command reach the same cluster and Region.
func (c *oneKey) withTarget(std *cli.Streams, command safetext.Command) safetext.Command {
	command = command.Trusted(std.Target)
	if c.Region != "" {
		command = command.Flag("--region", c.Region)
	}
	return command
}

// openOne is open for the commands that take no prefix. A key may still have a name that looks like one.
func (c *oneKey) openOne(ctx context.Context, std *cli.Streams, reason string) (*key, error) {
	k, err := c.open(ctx, std)
	if c.namesMany() && kmsclient.CauseOf(err) == kmsclient.KeyNotFound {
		return nil, refusef("no key has the name %s\n%s", c.Key, reason)
	}
	return k, err
}

// findNamed looks up keys by ID, alias or ARN. An ARN selects its Region.
func (s *selection) findNamed(ctx context.Context, names []string) error {
	var regions []string
	inRegion := map[string][]string{}
	for _, name := range names {
		arn, _ := awstypes.ParseARN(name)
		region := cmp.Or(arn.Region, s.client.Region())
		if inRegion[region] == nil {
			regions = append(regions, region)
		}
		inRegion[region] = append(inRegion[region], name)
	}
	for _, region := range regions {
		keys, missing, err := keylist.Named(ctx, s.client.InRegion(region).Do, inRegion[region])
		if err != nil {
			return fmt.Errorf("looking up the keys in %s: %w", region, err)
		}
		s.keys, s.missing = append(s.keys, keys...), append(s.missing, missing...)
	}
	return nil
}
