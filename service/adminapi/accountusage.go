package adminapi

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// accountUsagePerSecond limits GetAccountUsage on each node, because a first page syncs the usage
// totals to disk. It allows a year's months at once.
const accountUsagePerSecond = 12

// accountUsageOp describes GetAccountUsage, which is GetUsage for the caller's own account.
func accountUsageOp(cfg Config) *service.Operation {
	return service.Op[wire.GetUsageRequest, wire.GetUsageResponse]{
		Identity: "kmsd:GetAccountUsage", Rate: accountUsagePerSecond, Searches: true,
		Params: usageParams,
		Read: func(ctx context.Context, r *service.Request, in *wire.GetUsageRequest) (*wire.GetUsageResponse, error) {
			switch {
			case in.Marker != nil && !strings.HasPrefix(*in.Marker, r.Principal.Account):
				return nil, invalid("The marker is invalid. Use the nextMarker of the previous page.")
			case cfg.AccountUsage == nil:
				return nil, errNotOnThisNode
			}
			return cfg.AccountUsage(ctx, r.Principal.Account, in)
		},
	}.Serve(wire.GetAccountUsage)
}
