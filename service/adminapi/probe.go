package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// probeOp needs no View at the admin socket, so it works without a quorum.
func (a *api) probeOp() *service.Operation {
	return service.Op[wire.ProbeClusterRequest, wire.ProbeClusterResponse]{
		Operator: "kmsd:ProbeCluster",
		Read: func(ctx context.Context, _ *service.Request, _ *wire.ProbeClusterRequest) (*wire.ProbeClusterResponse, error) {
			return a.node.Probe(ctx), nil
		},
	}.Serve(wire.ProbeCluster)
}
