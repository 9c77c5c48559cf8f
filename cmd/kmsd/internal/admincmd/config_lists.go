package admincmd

import (
	"context"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// omittedSettings returns what the lists of a request leave out. A word such as none or off is no list, because
// it says what becomes of every entry.
func omittedSettings(ctx context.Context, client *adminclient.Client, in *admin.SetConfigRequest) (omitted omissions, err error) {
	if len(in.Regions)+len(in.Routes)+len(in.RotationFunctions)+len(in.Rates) == 0 {
		return nil, nil
	}
	current, err := client.Do(ctx, admin.GetConfig, nil)
	if err != nil {
		return nil, err
	}
	if len(in.Regions) > 0 {
		omitted.add("the Region", notIn(in.Regions, current.Regions))
	}
	if len(in.Routes) > 0 {
		omitted.addRoutes(current.Routes, in.Routes)
	}
	if len(in.RotationFunctions) > 0 {
		omitted.addFunctions(current.RotationFunctions, in.RotationFunctions)
	}
	if len(in.Rates) > 0 {
		omitted.addRates(current, in.Rates)
	}
	return omitted, nil
}

// addRoutes lets a route's only address be replaced, as when its proxy moves.
func (o *omissions) addRoutes(current, next []admin.Route) {
	o.add("the route", notIn(routeNames(next), routeNames(current)))
	for _, old := range current {
		if i := slices.Index(routeNames(next), old.Name); i >= 0 && len(old.Addresses) > 1 {
			o.add(old.Name+"'s address", notIn(next[i].Addresses, old.Addresses))
		}
	}
}

func (o *omissions) addFunctions(current, next []admin.RotationFunction) {
	o.add("the rotation function", notIn(functionARNs(next), functionARNs(current)))
	for _, old := range current {
		if i := slices.Index(functionARNs(next), old.ARN); i >= 0 {
			o.add("the use of "+old.ARN+" by the account", notIn(next[i].Accounts, old.Accounts))
		}
	}
}

func (o *omissions) addRates(current *admin.Settings, next map[string]admin.Rate) {
	quotas := notIn(slices.Collect(maps.Keys(next)), slices.Sorted(maps.Keys(current.Rates)))
	if current.Throttle == admin.ThrottleAWS && len(quotas) > 0 {
		quotas = []string{"every other quota of AWS"}
	}
	o.add("the rate limit of", quotas)
}
