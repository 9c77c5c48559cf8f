package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/keylist"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// listedKeys returns the limit of each list of keys that --own and --remove-own print. It is 0 for all.
func listedKeys(dryRun bool) int {
	if dryRun {
		return 0
	}
	return 20
}

// A holding is what a team gets or loses: the keys and values under a prefix, except those under some others.
type holding struct {
	prefix ownership.Prefix
	except []ownership.Prefix
	// lead begins a sentence about it, as in "With pay/, the team gets".
	lead string
}

// keys returns the request for the holding's keys, by name.
func (h holding) keys() admin.ListKeyInventoryRequest {
	in := admin.ListKeyInventoryRequest{OwnedBy: &h.prefix.Name, Sort: new("alias")}
	for _, p := range h.except {
		if p.Overlaps(h.prefix) {
			in.NotOwnedBy = append(in.NotOwnedBy, p.Name)
		}
	}
	return in
}

func (h holding) hasValue(name string) bool {
	return h.prefix.Covers(h.prefix.Region, name) && !anyCovers(h.except, h.prefix.Region, name)
}

// reportGains says what already exists under the prefixes of --own.
func (f *OwnFlag) reportGains(ctx context.Context, s *session, dryRun bool) {
	limit := listedKeys(dryRun)
	for _, name := range sortedSet(f.Own) {
		h := holding{prefix: s.prefixOf(name), lead: "With " + name + ", the team gets"}
		regional := s.inRegion(h.prefix.Region)
		err := regional.reportKeys(ctx, h, limit)
		if h.prefix.Region == s.Region() { // the printed commands act in this Region
			err = cmp.Or(err, s.reportUnowned(ctx, h.prefix, limit))
		}
		if err := cmp.Or(err, regional.reportValues(ctx, h)); err != nil {
			s.note("Warning: could not list all that the team gets with %s: %s", name, firstLine(err))
		}
	}
}

// A prefixChange has a team's prefixes before and after an update.
type prefixChange struct{ before, after []ownership.Prefix }

// reportLosses says what --remove-own leaves without a team, and which overlapping prefixes stay.
func (c *teamUpdate) reportLosses(ctx context.Context, s *session, owned prefixChange) {
	for _, name := range sortedSet(c.RemoveOwn) {
		removed := s.prefixOf(name)
		for _, p := range owned.after {
			if p.Overlaps(removed) {
				s.note("Without %s, the team still owns %s, and keeps every right there.", name, p.Name)
			}
		}
		if !slices.Contains(owned.before, removed) {
			continue
		}
		h := holding{prefix: removed, except: owned.after, lead: "Without " + name + ", the team loses"}
		regional := s.inRegion(removed.Region)
		if err := cmp.Or(regional.reportKeys(ctx, h, listedKeys(c.DryRun)), regional.reportValues(ctx, h)); err != nil {
			s.note("Warning: could not list all that the team loses with %s: %s", name, firstLine(err))
		}
	}
}

// reportKeys lists up to limit keys, or all if it is 0.
func (s *session) reportKeys(ctx context.Context, h holding, limit int) error {
	found, err := keylist.List(ctx, s.Do, h.keys(), limit)
	if err != nil {
		return err
	}
	list := safetext.NewCommand("kmsd key list").Flag("--prefix", h.prefix.Name).Flag("--region", h.prefix.Region).Trusted(s.targetFlags)
	s.noteKeys(h.lead+" these keys:", ". To list the prefix, run: "+list.String(), found, func(k admin.InventoryKey) string { return cli.KeyName(cmp.Or(cmp.Or(k.Aliases...), k.KeyID)) })
	if found.Unreadable[keylist.ReadTags] > 0 {
		s.note("There may be more keys under %s, because you may not read the tags of every key.", h.prefix.Name)
	}
	return nil
}

// unownedKeys finds the keys that have a name under a prefix, but not its tag.
func (s *session) unownedKeys(ctx context.Context, p ownership.Prefix, limit int) (*admin.ListKeyInventoryResponse, error) {
	in := admin.ListKeyInventoryRequest{AliasPrefix: new(awstypes.AliasPrefix + p.Name), NotOwnedBy: []string{p.Name}, Sort: new("alias")}
	return keylist.List(ctx, s.Do, in, limit)
}

// aliasUnder returns the first alias under a prefix of a key from unownedKeys.
func aliasUnder(p ownership.Prefix, k admin.InventoryKey) string {
	return k.Aliases[slices.IndexFunc(k.Aliases, func(alias string) bool { return strings.HasPrefix(alias, awstypes.AliasPrefix+p.Name) })]
}

func (s *session) reportUnowned(ctx context.Context, p ownership.Prefix, limit int) error {
	found, err := s.unownedKeys(ctx, p, limit)
	if err != nil {
		return err
	}
	title := "These keys have a name under " + p.Name + ", but the team does not get them. To hand one over, run:"
	s.noteKeys(title, ", which --dry-run lists", found, func(k admin.InventoryKey) string {
		alias := aliasUnder(p, k)
		line := cli.HandOverCommand(alias, alias) + s.targetFlags
		if slices.ContainsFunc(k.Tags, func(t admin.InventoryTag) bool { return ownership.IsTag(t.Key) }) {
			return "# may belong to another team: " + line
		}
		return line
	})
	return nil
}

// noteKeys prints keys below a title. If there are more, their number is followed by advice.
func (s *session) noteKeys(title, advice string, found *admin.ListKeyInventoryResponse, lineOf func(admin.InventoryKey) string) {
	if len(found.Keys) == 0 {
		return
	}
	var lines []string
	for _, k := range found.Keys {
		lines = append(lines, lineOf(k))
	}
	s.note("%s", title)
	for _, line := range sortedSet(lines) {
		s.note("  %s", line)
	}
	if found.NextMarker != "" && found.Total > len(lines) {
		s.note("  and %d more%s", found.Total-len(lines), advice)
	}
}

func (s *session) reportValues(ctx context.Context, h holding) error {
	p := h.prefix
	secrets, err := s.countValues(ctx, h, "secretsmanager:ListSecrets", input{
		"Filters": []input{{"Key": "name", "Values": []string{p.Name}}}, "IncludePlannedDeletion": true, "MaxResults": 100,
	})
	if err != nil {
		return err
	}
	parameters, err := s.countValues(ctx, h, "ssm:DescribeParameters", input{
		"ParameterFilters": []input{{"Key": "Name", "Option": "BeginsWith", "Values": []string{"/" + p.Name}}}, "MaxResults": 50,
	})
	if err == nil && secrets+parameters > 0 {
		s.note("%s %s and %s.", h.lead, plural.Counted(secrets, "secret"), plural.Counted(parameters, "parameter"))
	}
	return err
}

// countValues counts the secrets or parameters of a holding. It compares the listed names again, because a filter can
// match more than a policy's pattern.
func (s *session) countValues(ctx context.Context, h holding, action string, in input) (count int, err error) {
	type list struct{ SecretList, Parameters []struct{ Name string } }
	for page, err := range kmsclient.Pages[list](ctx, s.Client, action, in) {
		if err != nil {
			return 0, err
		}
		for _, value := range slices.Concat(page.SecretList, page.Parameters) {
			if h.hasValue(strings.TrimPrefix(value.Name, "/")) {
				count++
			}
		}
	}
	return count, nil
}
