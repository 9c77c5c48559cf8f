package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func trafficOp(cfg Config) *service.Operation {
	return service.Op[wire.GetTrafficRequest, wire.GetTrafficResponse]{
		Operator: "kmsd:GetTraffic",
		Read: func(ctx context.Context, _ *service.Request, _ *wire.GetTrafficRequest) (*wire.GetTrafficResponse, error) {
			if cfg.Traffic == nil {
				return nil, errNotOnThisNode
			}
			return cfg.Traffic(ctx), nil
		},
	}.Serve(wire.GetTraffic)
}

var errNotOnThisNode = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "The operation is not available on this node."}
