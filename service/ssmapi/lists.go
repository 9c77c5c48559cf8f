package ssmapi

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// The maximum and default number of parameters on a page, and how many a page examines to find them.
const (
	maxPathPage       = 10
	maxPathVisits     = 100
	maxDescribePage   = 50
	maxDescribeVisits = 1000
)

func checkByPath(in *wire.GetParametersByPathRequest) error {
	_, err := parseHierarchy(in.Path)
	return err
}

// filtersByPath returns the call's filters, with its hierarchy as a filter on Path.
func filtersByPath(in *wire.GetParametersByPathRequest) ([]filter, error) {
	prefix, err := parseHierarchy(in.Path)
	if err != nil {
		return nil, err
	}
	path := filter{key: "Path", option: optionOneLevel, values: []string{prefix}}
	if isSet(in.Recursive) {
		path.option = optionRecursive
	}
	filters, err := parseFilters(in.ParameterFilters, pathFilters)
	return append(filters, path), err
}

func newScan(r *service.Request, filters []filter, maxTaken, maxVisits int) *scan {
	query := []any{r.Operation, r.Principal.Account, r.Region}
	for _, f := range filters {
		query = append(query, f.key, f.option, f.values)
	}
	return &scan{
		view: r.View, account: r.Principal.Account, region: r.Region, ranges: narrowest(filters),
		query: pagetoken.For(query...), maxTaken: maxTaken, maxVisits: maxVisits,
	}
}

// getParametersByPath is authorized on the path alone. As at AWS, a Deny on a parameter below it has
// no effect. The audit record lists the returned parameters.
func getParametersByPath(ctx context.Context, r *service.Request, in *wire.GetParametersByPathRequest) (*wire.GetParametersByPathResult, error) {
	filters, err := filtersByPath(in)
	if err != nil {
		return nil, err
	}
	out := &wire.GetParametersByPathResult{Parameters: make([]wire.Parameter, 0, maxPathPage)}
	page := newScan(r, filters, valueOr(in.MaxResults, maxPathPage), maxPathVisits)
	out.NextToken, err = page.run(in.NextToken, func(p *fsm.Parameter) (verdict, error) {
		v, ok := filteredVersion(r.View, p, filters)
		if !ok || hasExpired(r, p) {
			return skipped, nil
		}
		i, err := newItem(ctx, r, v, p.Name, p.ARN(), isSet(in.WithDecryption))
		if err == nil {
			out.Parameters = append(out.Parameters, i.Parameter)
			r.Record.Resources = append(r.Record.Resources, audit.Resource{Account: p.Account, ARN: i.arn})
		}
		return taken, err
	})
	recordVersions(r, in.WithDecryption, out.Parameters...)
	return out, err
}

// filteredVersion returns the latest version, or the one with the filter's label, if it matches.
func filteredVersion(view *fsm.View, p *fsm.Parameter, filters []filter) (*fsm.ParameterVersion, bool) {
	number := p.Latest
	if label := findFilter(filters, "Label"); label != nil {
		number, _ = p.Labeled(label.values[0])
	}
	v, ok := view.ParameterVersion(p, number)
	return v, ok && matchesAll(filters, p, v)
}

// filtersToDescribe also converts the deprecated Filters, in which Name matches a prefix.
func filtersToDescribe(in *wire.DescribeParametersRequest) ([]filter, error) {
	given := in.ParameterFilters
	if len(in.Filters) > 0 && len(given) > 0 {
		return nil, invalid("You can use either Filters or ParameterFilters in a single request.")
	}
	for _, old := range in.Filters {
		f := wire.ParameterStringFilter{Key: old.Key, Values: old.Values}
		if old.Key == "Name" {
			f.Option = new(optionBeginsWith)
		}
		given = append(given, f)
	}
	return parseFilters(given, describeFilters)
}

// describeParameters lists nothing as Shared. AWS lists only what Resource Access Manager shares,
// and not what PutResourcePolicy does.
func describeParameters(_ context.Context, r *service.Request, in *wire.DescribeParametersRequest) (*wire.DescribeParametersResult, error) {
	out := &wire.DescribeParametersResult{Parameters: []wire.ParameterMetadata{}}
	filters, err := filtersToDescribe(in)
	if err != nil || isSet(in.Shared) {
		return out, err
	}
	var budget service.PageLimit
	page := newScan(r, filters, valueOr(in.MaxResults, maxDescribePage), maxDescribeVisits)
	out.NextToken, err = page.run(in.NextToken, func(p *fsm.Parameter) (verdict, error) {
		v, ok := filteredVersion(r.View, p, filters)
		if !ok {
			return skipped, nil
		}
		entry := metadata(p, v)
		if !budget.Take(entry) {
			return deferred, nil
		}
		out.Parameters = append(out.Parameters, entry)
		return taken, nil
	})
	return out, err
}

func metadata(p *fsm.Parameter, v *fsm.ParameterVersion) wire.ParameterMetadata {
	return wire.ParameterMetadata{
		Name: &p.Name, ARN: new(p.ARN()), Type: v.Type, KeyId: optional(v.KeyID), LastModifiedDate: new(time.UnixMilli(v.Created)),
		LastModifiedUser: &v.CreatedBy, Description: optional(v.Description), AllowedPattern: optional(v.AllowedPattern),
		Version: new(int(v.Number)), Tier: tierName(v.Advanced), Policies: showPolicies(p.Policies), DataType: &v.DataType,
	}
}
