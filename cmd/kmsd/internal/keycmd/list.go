package keycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// keyListCmd is "kmsd key list".
type keyListCmd struct {
	target.Admin
	Search      string      `arg:"" optional:"" help:"Only keys with this text in their ID, an alias or the description, in any case."`
	Region      string      `env:"AWS_REGION,AWS_DEFAULT_REGION" default:"us-east-1" help:"The Region of the keys. The profile's region replaces the default."`
	Prefix      *string     `placeholder:"PREFIX/" help:"Only keys whose tag kmsd:prefix is this prefix, or one below it. Their aliases do not matter."`
	State       []string    `placeholder:"STATE" help:"Only keys in one of these states, such as Enabled or PendingDeletion."`
	Spec        []string    `aliases:"type" placeholder:"SPEC" help:"Only keys of one of these types or key specs, such as aes, rsa or ECC_NIST_P256. --type is another name for this flag."`
	Usage       []string    `placeholder:"USAGE" help:"Only keys with one of these key usages, such as encrypt or sign."`
	Origin      []string    `placeholder:"ORIGIN" help:"Only keys with one of these origins, such as imported."`
	Manager     string      `placeholder:"CUSTOMER|AWS" help:"Only customer managed keys, or only AWS managed keys."`
	MultiRegion *bool       `help:"Only multi-Region keys. With =false, only the others."`
	Rotation    *bool       `help:"Only keys with automatic rotation. With =false, only the others."`
	UnusedSince cli.TimeArg `placeholder:"TIME" help:"Only keys with no cryptographic use since this time, such as 90d or 2026-12-01. Keys that were created later are left out."`
	Tag         []string    `placeholder:"KEY[=VALUE]" sep:"none" help:"Only keys with this tag. Repeat the flag to require several."`
	Sort        string      `default:"keyId" enum:"keyId,alias,description,state,keySpec,keyUsage,origin,created,lastUsed,lastRotation,nextRotation,deletionDate,tags" help:"The column to sort by: ${enum}. On a terminal, the default is alias. In a pipe, lastRotation also adds that column."`
	Descending  bool        `help:"Sort in descending order."`
	Limit       int         `default:"0" placeholder:"N" help:"Maximum number of keys to show; 0 shows all."`
}

func (*keyListCmd) Reach() target.Reach { return target.Account }

// Validate checks the flags that the command interprets itself. The node checks the others.
func (c *keyListCmd) Validate() error {
	if c.Limit < 0 {
		return errors.New("--limit must not be negative")
	}
	if c.Prefix != nil {
		if err := checkTagPrefix(*c.Prefix); err != nil {
			return fmt.Errorf("--prefix: %w", err)
		}
	}
	return nil
}

var allStates = strings.Fields("Creating Enabled Disabled PendingDeletion PendingImport PendingReplicaDeletion Unavailable Updating")

// Run prints the keys.
func (c *keyListCmd) Run(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	hasSort := slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "sort" })
	if std.OnTerminal() && !c.JSON && !hasSort {
		c.Sort = "alias"
	}
	if std.OnTerminal() && !c.JSON && len(c.State) == 0 {
		c.State = allStates // a key that the caller may not describe has none of them
	}
	client, err := c.ClientIn(std, c.ResolveRegion(std, c.Region))
	if err != nil {
		return err
	}
	all, err := keylist.List(ctx, client.Do, c.request(), c.Limit)
	switch {
	case err != nil:
		return err
	case c.JSON:
		return c.Answer(std, all)
	}
	rows := c.pipedRows(all.Keys)
	if std.OnTerminal() {
		rows = c.terminalRows(all.Keys)
	}
	if err := std.Table(rows...); err != nil {
		return err
	}
	return printKeyNotes(std.Err, all, std.OnTerminal())
}

func (c *keyListCmd) request() admin.ListKeyInventoryRequest {
	in := admin.ListKeyInventoryRequest{
		States: cli.KeyStates.ParseAll(c.State), KeySpecs: cli.MatchingSpecs(c.Spec...),
		KeyUsages: cli.KeyUsages.ParseAll(c.Usage), Origins: cli.KeyOrigins.ParseAll(c.Origin), MultiRegion: c.MultiRegion,
		RotationEnabled: c.Rotation, Tags: c.Tag, OwnedBy: c.Prefix,
	}
	if c.Sort != "keyId" || c.Descending {
		in.Sort, in.Descending = &c.Sort, &c.Descending
	}
	if len(c.Usage) == 0 && slices.Equal(c.Spec, []string{"signing"}) { // RSA and ECC keys have other uses too
		in.KeyUsages = cli.KeyUsages.ParseAll(c.Spec)
	}
	if c.Search != "" {
		in.Search = &c.Search
	}
	if c.Manager != "" {
		in.KeyManager = new(strings.ToUpper(c.Manager))
	}
	if c.UnusedSince != "" {
		since, _ := c.UnusedSince.Seconds(time.Now(), false) // Validate has checked it
		in.UnusedSince = &since
	}
	return in
}
