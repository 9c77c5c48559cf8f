package adminapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// configOps are the operations on the cluster's settings. A retry of SetConfig
// sets the same values again.
func configOps(keyring service.Sealer) []*service.Operation {
	return []*service.Operation{
		service.Op[wire.GetConfigRequest, wire.Settings]{
			Operator: "kmsd:GetConfig",
			Read: func(_ context.Context, r *service.Request, _ *wire.GetConfigRequest) (*wire.Settings, error) {
				return settings(r.View.Config()), nil
			},
		}.Serve(wire.GetConfig),
		service.Op[wire.SetConfigRequest, wire.Settings]{
			Operator: "kmsd:SetConfig",
			Check:    checkConfig,
			Params: func(in *wire.SetConfigRequest, p *audit.Params) {
				audit.OptInt(p, "keysPerRegion", in.KeysPerRegion)
				audit.OptInt(p, "aliasesPerKey", in.AliasesPerKey)
				p.OptString("throttle", in.Throttle)
				p.OptString("leaseMode", in.LeaseMode)
				p.Strings("regions", in.Regions)
				p.Map("rates", rateTexts(in.Rates))
				recordRoutes(p, in.Routes)
				audit.OptInt(p, "accountBytes", in.AccountBytes)
				audit.OptInt(p, "clusterBytes", in.ClusterBytes)
				recordFunctions(p, in.RotationFunctions)
				audit.OptInt(p, "staleReadsSeconds", in.StaleReadsSeconds)
			},
			Write: func(_ context.Context, r *service.Request, in *wire.SetConfigRequest) (fsm.Args, *wire.Settings, error) {
				return setConfig(keyring, r, in)
			},
			Repeat: func(r *service.Request, _ *fsm.IdempotencyRecord) (*wire.Settings, error) {
				return settings(r.View.Config()), nil
			},
		}.Serve(wire.SetConfig),
	}
}

// settings renders the settings in force.
func settings(c fsm.Config) *wire.Settings {
	out := &wire.Settings{
		KeysPerRegion: int(c.KeysPerRegion), AliasesPerKey: int(c.AliasesPerKey),
		Throttle: wire.ThrottleOff, LeaseMode: wire.LeasesOn, Regions: c.Regions.Names(),
		AccountBytes: int(c.BytesPerAccount), ClusterBytes: int(c.BytesPerCluster),
		RotationFunctions: shownFunctions(c.RotationFunctions), StaleReadsSeconds: int(c.StaleReads / 1000),
	}
	for _, route := range c.Routes.All() {
		out.Routes = append(out.Routes, wire.Route(route))
	}
	if c.LeasesOff {
		out.LeaseMode = wire.LeasesOff
	}
	if c.Throttle == nil {
		return out
	}
	rates := c.Throttle.Rates
	out.Throttle = wire.ThrottleCustom
	if c.Throttle.AWS {
		out.Throttle, rates = wire.ThrottleAWS, service.AWSRates()
	}
	out.Rates = make(map[string]wire.Rate, len(rates))
	for _, r := range rates {
		out.Rates[r.Quota] = wire.Rate(r.Milli)
	}
	return out
}

func checkConfig(in *wire.SetConfigRequest) error {
	custom := in.Throttle != nil && *in.Throttle == wire.ThrottleCustom
	switch {
	case in.KeysPerRegion == nil && in.AliasesPerKey == nil && in.Throttle == nil && in.Rates == nil &&
		in.LeaseMode == nil && in.Regions == nil && in.Routes == nil && in.AccountBytes == nil && in.ClusterBytes == nil &&
		in.RotationFunctions == nil && in.StaleReadsSeconds == nil:
		return invalid("The request specifies no setting.")
	case custom && len(in.Rates) == 0:
		return invalid("The throttle mode custom requires rates.")
	case !custom && in.Rates != nil:
		return invalid("Rates can be set only with the throttle mode custom.")
	}
	for _, name := range slices.Sorted(maps.Keys(in.Rates)) {
		rate := in.Rates[name]
		switch {
		case !service.Quota(name).Known():
			return invalid("There is no request quota " + strconv.Quote(name) + ".")
		case rate < wire.MinRate || rate > wire.MaxRate:
			return invalid("The rate of " + name + " must be between " + wire.MinRate.String() + " and " + wire.MaxRate.String() + " requests per second.")
		}
	}
	return cmp.Or(checkRoutes(in.Routes), checkFunctions(in.RotationFunctions))
}

// setConfig responds with the settings after the change. The command has the precondition that the
// settings have not changed in the meantime.
func setConfig(keyring service.Sealer, r *service.Request, in *wire.SetConfigRequest) (_ fsm.Args, _ *wire.Settings, err error) {
	change := fsm.SetConfig{
		KeysPerRegion: quota[uint32](in.KeysPerRegion), AliasesPerKey: quota[uint32](in.AliasesPerKey),
		BytesPerAccount: quota[uint64](in.AccountBytes), BytesPerCluster: quota[uint64](in.ClusterBytes),
	}
	after := r.View.Config()
	if change.KeysPerRegion != nil {
		after.KeysPerRegion = *change.KeysPerRegion
	}
	if change.AliasesPerKey != nil {
		after.AliasesPerKey = *change.AliasesPerKey
	}
	if change.BytesPerAccount != nil {
		after.BytesPerAccount = *change.BytesPerAccount
	}
	if change.BytesPerCluster != nil {
		after.BytesPerCluster = *change.BytesPerCluster
	}
	if in.Throttle != nil {
		change.Throttle = throttle(*in.Throttle, in.Rates)
		after.Throttle = change.Throttle
		if *in.Throttle == wire.ThrottleOff {
			after.Throttle = nil
		}
	}
	if in.LeaseMode != nil {
		after.LeasesOff = *in.LeaseMode == wire.LeasesOff
		change.LeasesOff = &after.LeasesOff
	}
	if in.StaleReadsSeconds != nil {
		after.StaleReads = int64(*in.StaleReadsSeconds) * 1000
		change.StaleReads = &after.StaleReads
	}
	if in.Regions != nil {
		after.Regions = fsm.NewRegions(in.Regions)
		change.Regions = &after.Regions
	}
	if in.Routes != nil {
		change.Routes = storedRoutes(in.Routes)
		after.Routes = change.Routes
	}
	if in.RotationFunctions != nil {
		change.RotationFunctions, err = storedFunctions(keyring, in.RotationFunctions)
		after.RotationFunctions = change.RotationFunctions
	}
	return change, settings(after), err
}

func quota[N uint32 | uint64](n *int) *N {
	if n == nil {
		return nil
	}
	return new(N(*n))
}

func throttle(value string, rates map[string]wire.Rate) *fsm.Throttle {
	if value != wire.ThrottleCustom {
		return &fsm.Throttle{AWS: value == wire.ThrottleAWS}
	}
	list := make([]fsm.Rate, 0, len(rates))
	for name, rate := range rates {
		list = append(list, fsm.Rate{Quota: name, Milli: uint32(rate)})
	}
	return fsm.NewThrottle(list)
}

// rateTexts are the rates as the audit record shows them, nil for nil.
func rateTexts(rates map[string]wire.Rate) map[string]string {
	if rates == nil {
		return nil
	}
	out := make(map[string]string, len(rates))
	for name, rate := range rates {
		out[name] = rate.String()
	}
	return out
}
