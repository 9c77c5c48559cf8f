package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// An owner says which team owns a key, as far as the caller may read that.
type owner struct {
	// Tag is the value of ownership.Tag, or "".
	Tag string `json:"prefix"`
	// Owners names the teams and IAM identities that own the key. It is empty if the lookup has failed.
	Owners []string `json:"owners"`
	// Notes say where the key's names suggest another owner.
	Notes []string `json:"notes,omitempty"`
	gap

	// values has the distinct values of the tag in all its spellings.
	values []string
}

func ownerValues(tags []tag) []string {
	return ownership.Values(tags, func(t tag) (string, string) { return t.Key, t.Value })
}

// findOwner looks up who owns a key with these tags and aliases. It returns nil if neither suggests an owner.
func (k *key) findOwner(ctx context.Context, tags []tag, aliases []string) *owner {
	values := ownerValues(tags)
	o := &owner{Tag: cmp.Or(values...), Owners: []string{}, values: values}
	names := slices.DeleteFunc(slices.Clone(aliases), func(alias string) bool { return ownership.Directory(alias) == "" })
	if k.managedByAWS || (o.Tag == "" && len(names) == 0) {
		return nil
	}
	if len(values) > 1 {
		o.Notes = []string{fmt.Sprintf("The tag has several spellings, and an owner needs all of %q. To keep one: kmsd key update %s --tag %s=PREFIX/",
			values, k.ARN, ownership.Tag)}
	}
	region := k.client.Region()
	hasName := func(p ownership.Prefix) func(alias string) bool {
		return func(alias string) bool { return p.Covers(region, ownership.Directory(alias)) }
	}
	related, err := k.findOwners(ctx, func(p ownership.Prefix) bool {
		return p.Covers(region, o.Tag) || slices.ContainsFunc(names, hasName(p))
	})
	if o.failed(err) {
		o.Notes = append(o.Notes, k.compareWithTag(o.Tag, names)...)
		return o
	}
	isNamedForOwner := false
	for _, r := range related {
		if r.Prefix.Owns(region, values) && !slices.Contains(o.Owners, r.Name) {
			o.Owners = append(o.Owners, r.Name)
		}
	}
	for _, r := range related {
		switch i := slices.IndexFunc(names, hasName(r.Prefix)); {
		case i < 0:
		case slices.Contains(o.Owners, r.Name):
			isNamedForOwner = true
		default:
			o.Notes = append(o.Notes, fmt.Sprintf("The name %s is under the prefix of %s, which does not own the key. If it should: %s",
				cli.KeyName(names[i]), r.Name, cli.HandOverCommand(k.ARN, names[i])))
		}
	}
	if len(o.Owners) > 0 && !isNamedForOwner && len(o.Notes) == 0 {
		o.Notes = []string{fmt.Sprintf("No name of the key shows that %s owns it. Its members and applications may depend on the tag %s. To add a name: %s",
			o.Owners[0], ownership.Tag, safetext.NewCommand("kmsd key alias", k.ARN, o.Tag+"NAME"))}
	}
	return o
}

// findOwners is cli.FindOwners without a refused call. A team's members may not read the teams, and each of their
// commands would otherwise leave a denial in the audit log.
func (k *key) findOwners(ctx context.Context, wanted func(ownership.Prefix) bool) ([]cli.Owner, error) {
	if err := k.client.CheckAction(ctx, "iam:ListPolicies"); err != nil {
		return nil, err
	}
	return cli.FindOwners(ctx, k.client, wanted)
}

// compareWithTag returns a note for each alias that does not fit the tag, for a caller who may not read the teams.
func (k *key) compareWithTag(tag string, aliases []string) (notes []string) {
	for _, alias := range aliases {
		directory := ownership.Directory(alias)
		if tag != "" && !strings.HasPrefix(directory, tag) && !strings.HasPrefix(tag, directory) {
			notes = append(notes, fmt.Sprintf("The name %s is not under %s, which decides the owner. An administrator can change that with: %s",
				cli.KeyName(alias), tag, cli.HandOverCommand(k.ARN, alias)))
		}
	}
	return notes
}

// String names the owners. It returns "" if there are none.
func (o *owner) String() string {
	switch {
	case o == nil || o.Tag == "":
		return ""
	case o.failure != "":
		return "the team that owns " + strings.Join(o.values, " and ")
	}
	return strings.Join(o.Owners, ", ")
}

func (o *owner) addTo(t *table) {
	if o == nil || (o.String() == "" && len(o.Notes) == 0) {
		return
	}
	t.add("Owner", cmp.Or(o.String(), "no team"))
	for _, note := range o.Notes {
		t.add("", note)
	}
}

// readOwner reads the key's tags and aliases, and finds its owner. It returns nil if it cannot read the tags.
func (k *key) readOwner(ctx context.Context) *owner {
	d := &details{key: k}
	d.findTags(ctx)
	if d.Tags.failure != "" {
		return nil
	}
	d.findAliases(ctx)
	return k.findOwner(ctx, d.Tags.Items, d.Aliases.Items)
}

// warn says where the key's names and its tag disagree. o may be nil.
func (o *owner) warn(std *cli.Streams) {
	if o == nil {
		return
	}
	for _, note := range o.Notes {
		_ = safetext.Fprintf(std.Err, "%s%s\n", note, std.Target) // the change is made
	}
}

// handOverAdvice adds advice to the error of a denied hand-over. A team's own policy denies that to its members.
func handOverAdvice(err error) error {
	if e, ok := errors.AsType[*kmsclient.Error](err); ok && e.Denial != nil && e.Denial.Explicit {
		return fmt.Errorf("%w\nNo member of a team can hand it a key. Ask an administrator outside the team, or leave it briefly if you are one", err)
	}
	return err
}
