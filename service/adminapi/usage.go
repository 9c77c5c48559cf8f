package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func (a *api) usageOp() *service.Operation {
	return service.Op[wire.GetUsageRequest, wire.GetUsageResponse]{
		Operator: "kmsd:GetUsage",
		Params:   usageParams,
		Read: func(ctx context.Context, _ *service.Request, in *wire.GetUsageRequest) (*wire.GetUsageResponse, error) {
			return a.node.Usage(ctx, in)
		},
	}.Serve(wire.GetUsage)
}

func usageParams(in *wire.GetUsageRequest, p *audit.Params) {
	p.String("month", in.Month)
	p.OptString("marker", in.Marker)
	p.OptString("by", in.By)
}
