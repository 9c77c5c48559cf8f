package appcmd

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/apis/ownership"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxListedKeys limits each list of keys that --own prints, except in a dry run.
const maxListedKeys = 20

// reportGains says what already exists under the prefixes of --own.
func (f *OwnFlag) reportGains(ctx context.Context, s *session, dryRun bool) {
	limit := maxListedKeys
	if dryRun {
		limit = math.MaxInt
	}
	for _, name := range sortedSet(f.Own) {
		p := ownership.Prefix{Name: name, Region: s.Region()}
		if err := cmp.Or(s.reportKeys(ctx, p, limit), s.reportValues(ctx, p)); err != nil {
			s.note("Warning: could not list all that the team gets with %s: %s", name, firstLine(err))
		}
	}
}

func (s *session) reportKeys(ctx context.Context, p ownership.Prefix, limit int) error {
	isOwned := func(k admin.InventoryKey) bool {
		return slices.ContainsFunc(k.Tags, func(t admin.InventoryTag) bool { return ownership.IsTag(t.Key) && p.Covers(p.Region, t.Value) })
	}
	var gained, left []string
	unreadable, err := s.eachKey(ctx, admin.ListKeyInventoryRequest{Tags: []string{ownership.Tag}}, func(k admin.InventoryKey) {
		if isOwned(k) {
			gained = append(gained, cli.KeyName(cmp.Or(cmp.Or(k.Aliases...), k.KeyID)))
		}
	})
	if err != nil {
		return err
	}
	s.noteList("With "+p.Name+", the team gets these keys:", gained, limit)
	if unreadable {
		s.note("It may get more, because you may not read the tags of every key.")
	}
	_, err = s.eachKey(ctx, admin.ListKeyInventoryRequest{Search: new("alias/" + p.Name)}, func(k admin.InventoryKey) {
		i := slices.IndexFunc(k.Aliases, func(alias string) bool { return strings.HasPrefix(alias, "alias/"+p.Name) })
		if i < 0 || isOwned(k) {
			return
		}
		line := cli.HandOverCommand(k.Aliases[i], k.Aliases[i]) + s.target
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
		var page admin.ListKeyInventoryResponse
		if err := s.Query(ctx, "/v1/key-inventory", &in, &page); err != nil {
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

func (s *session) reportValues(ctx context.Context, p ownership.Prefix) error {
	secrets, err := s.countValues(ctx, p, "secretsmanager:ListSecrets", input{
		"Filters": []input{{"Key": "name", "Values": []string{p.Name}}}, "IncludePlannedDeletion": true, "MaxResults": 100,
	})
	if err != nil {
		return err
	}
	parameters, err := s.countValues(ctx, p, "ssm:DescribeParameters", input{
		"ParameterFilters": []input{{"Key": "Name", "Option": "BeginsWith", "Values": []string{"/" + p.Name}}}, "MaxResults": 50,
	})
	if err == nil && secrets+parameters > 0 {
		s.note("With %s, the team gets %s and %s.", p.Name, plural.Counted(secrets, "secret"), plural.Counted(parameters, "parameter"))
	}
	return err
}

// countValues compares the names again, because a filter can be wider than a policy's pattern.
func (s *session) countValues(ctx context.Context, p ownership.Prefix, action string, in input) (count int, err error) {
	type list struct{ SecretList, Parameters []struct{ Name string } }
	for page, err := range kmsclient.Pages[list](ctx, s.Client, action, in) {
		if err != nil {
			return 0, err
		}
		for _, value := range slices.Concat(page.SecretList, page.Parameters) {
			if p.Covers(p.Region, strings.TrimPrefix(value.Name, "/")) {
				count++
			}
		}
	}
	return count, nil
}
