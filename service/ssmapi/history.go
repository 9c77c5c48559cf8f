package ssmapi

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// maxHistoryPage is both the maximum and the default number of versions on a page.
const maxHistoryPage = 50

func getParameterHistory(ctx context.Context, r *service.Request, in *wire.GetParameterHistoryRequest) (*wire.GetParameterHistoryResult, error) {
	p, query := parameterOf(r), pagetoken.For(r.Operation, r.Resource.ARN)
	if p == nil || hasExpired(r, p) {
		return nil, splitName(in.Name).explainMissing(r, errNotFound)
	}
	position, ok := query.Position(in.NextToken)
	if !ok {
		return nil, errNextToken
	}
	first, _ := strconv.ParseInt(position, 10, 64)
	out := &wire.GetParameterHistoryResult{Parameters: []wire.ParameterHistory{}}
	numbers := slices.DeleteFunc(p.Versions(), func(number int64) bool { return number < first })
	name := shownName(splitName(in.Name), p)
	var returned []wire.Parameter
	var budget service.PageLimit
	for ; len(numbers) > 0 && len(out.Parameters) < valueOr(in.MaxResults, maxHistoryPage); numbers = numbers[1:] {
		v, _ := r.View.ParameterVersion(p, numbers[0])
		value, err := loadValue(ctx, r, v, r.Resource.ARN, isSet(in.WithDecryption))
		if err != nil {
			return nil, err
		}
		entry := historyEntry(p, v, name)
		entry.Value = &value
		if !budget.Take(entry) {
			break
		}
		out.Parameters = append(out.Parameters, entry)
		returned = append(returned, wire.Parameter{ARN: &r.Resource.ARN, Type: v.Type, Version: entry.Version})
	}
	recordVersions(r, in.WithDecryption, returned...)
	if len(numbers) > 0 {
		out.NextToken = query.Token(strconv.FormatInt(numbers[0], 10))
	}
	return out, nil
}

// historyEntry describes a version without its value.
func historyEntry(p *fsm.Parameter, v *fsm.ParameterVersion, name string) wire.ParameterHistory {
	policies := v.Policies
	if v.Number == p.Latest {
		policies = p.Policies
	}
	return wire.ParameterHistory{
		Name: &name, Type: v.Type, KeyId: optional(v.KeyID), LastModifiedDate: new(time.UnixMilli(v.Created)),
		LastModifiedUser: &v.CreatedBy, Description: optional(v.Description), AllowedPattern: optional(v.AllowedPattern),
		Version: new(int(v.Number)), Labels: p.LabelsOf(v.Number), Tier: tierName(v.Advanced),
		Policies: showPolicies(policies), DataType: &v.DataType,
	}
}
