package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func (a *api) usageOp() *service.Operation {
	return service.Op[wire.GetUsageRequest, wire.GetUsageResponse]{
		Traits: service.Traits{Service: wire.ServiceName, Name: "GetUsage", Operator: "kmsd:GetUsage", Local: true, Route: "GET /v1/usage"},
		Params: usageParams,
		Read: func(ctx context.Context, _ *service.Request, in *wire.GetUsageRequest) (*wire.GetUsageResponse, error) {
			return a.node.Usage(ctx, in)
		},
	}.Operation()
}

func usageParams(in *wire.GetUsageRequest, p *audit.Params) {
	p.String("month", in.Month)
	p.OptString("marker", in.Marker)
}
