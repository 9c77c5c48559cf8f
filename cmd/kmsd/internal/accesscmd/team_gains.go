package accesscmd

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// maxListedKeys limits each list of keys that --own prints, except in a dry run.
const maxListedKeys = 20

// A holding is what a team gets or loses: the keys and values under a prefix, except those under some others.
type holding struct {
	prefix ownership.Prefix
	except []ownership.Prefix
	// lead begins a sentence about it, as in "With pay/, the team gets".
	lead string
}

func (h holding) hasKey(k admin.InventoryKey) bool {
	values := ownership.Values(k.Tags, func(t admin.InventoryTag) (string, string) { return t.Key, t.Value })
	owns := func(p ownership.Prefix) bool { return p.Owns(h.prefix.Region, values) }
	return owns(h.prefix) && !slices.ContainsFunc(h.except, owns)
}

func (h holding) hasValue(name string) bool {
	return h.prefix.Covers(h.prefix.Region, name) && !anyCovers(h.except, h.prefix.Region, name)
}

// reportGains says what already exists under the prefixes of --own.
func (f *OwnFlag) reportGains(ctx context.Context, s *session, dryRun bool) {
	limit := maxListedKeys
	if dryRun {
		limit = math.MaxInt
	}
	for _, name := range sortedSet(f.Own) {
		h := holding{prefix: s.prefixOf(name), lead: "With " + name + ", the team gets"}
		regional := s.inRegion(h.prefix.Region)
		err := regional.reportKeys(ctx, h, limit)
		if h.prefix.Region == s.Region() { // the printed commands act in this Region
			err = cmp.Or(err, s.reportUnowned(ctx, h, limit))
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
		// All keys are listed, because a later dry run would no longer find the prefix.
		regional := s.inRegion(removed.Region)
		if err := cmp.Or(regional.reportKeys(ctx, h, math.MaxInt), regional.reportValues(ctx, h)); err != nil {
			s.note("Warning: could not list all that the team loses with %s: %s", name, firstLine(err))
		}
	}
}

func (s *session) reportKeys(ctx context.Context, h holding, limit int) error {
	var names []string
	unreadable, err := s.eachKey(ctx, admin.ListKeyInventoryRequest{Tags: []string{ownership.Tag}}, func(k admin.InventoryKey) {
		if h.hasKey(k) {
			names = append(names, cli.KeyName(cmp.Or(cmp.Or(k.Aliases...), k.KeyID)))
		}
	})
	if err != nil {
		return err
	}
	s.noteList(h.lead+" these keys:", names, limit)
	if unreadable {
		s.note("There may be more keys under %s, because you may not read the tags of every key.", h.prefix.Name)
	}
	return nil
}

// reportUnowned lists the keys that have a name under a new prefix, but not its tag.
func (s *session) reportUnowned(ctx context.Context, h holding, limit int) error {
	p := h.prefix
	var left []string
	_, err := s.eachKey(ctx, admin.ListKeyInventoryRequest{Search: new("alias/" + p.Name)}, func(k admin.InventoryKey) {
		i := slices.IndexFunc(k.Aliases, func(alias string) bool { return strings.HasPrefix(alias, "alias/"+p.Name) })
		if i < 0 || h.hasKey(k) {
			return
		}
		line := cli.HandOverCommand(k.Aliases[i], k.Aliases[i]) + s.targetFlags
		if slices.ContainsFunc(k.Tags, func(t admin.InventoryTag) bool { return ownership.IsTag(t.Key) }) {
			line = "# may belong to another team: " + line
		}
		left = append(left, line)
	})
	s.noteList("These keys have a name under "+p.Name+", but the team does not get them. To hand one over, run:", left, limit)
	return err
}

// eachKey visits the matching keys, and reports whether the caller could not examine some.
func (s *session) eachKey(ctx context.Context, in admin.ListKeyInventoryRequest, visit func(admin.InventoryKey)) (unreadable bool, err error) {
	in.Limit = new(admin.MaxInventoryLimit)
	for in.Marker == nil || *in.Marker != "" {
		page, err := s.Do(ctx, admin.ListKeyInventory, &in)
		if err != nil {
			return false, err
		}
		for _, k := range page.Keys {
			visit(k)
		}
		unreadable = unreadable || len(page.Unreadable) > 0
		in.Marker = &page.NextMarker
	}
	return unreadable, nil
}

func (s *session) noteList(title string, lines []string, limit int) {
	if len(lines) == 0 {
		return
	}
	s.note("%s", title)
	lines = sortedSet(lines)
	for _, line := range lines[:min(len(lines), limit)] {
		s.note("  %s", line)
	}
	if len(lines) > limit {
		s.note("  and %d more, which --dry-run lists", len(lines)-limit)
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
