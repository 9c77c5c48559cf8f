package adminapi

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func (a *api) outageOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.StartStaleReadsRequest, wire.StaleReads]{
			Operator: "kmsd:StartStaleReads",
			Params:   func(in *wire.StartStaleReadsRequest, p *audit.Params) { audit.OptInt(p, "seconds", in.Seconds) },
			Act: onSocket(func(ctx context.Context, in *wire.StartStaleReadsRequest) (*wire.StaleReads, error) {
				return a.node.StartStaleReads(ctx, time.Duration(*in.Seconds)*time.Second)
			}),
		}.Serve(wire.StartStaleReads),
		service.Op[wire.StopStaleReadsRequest, wire.StaleReads]{
			Operator: "kmsd:StopStaleReads",
			Act: onSocket(func(ctx context.Context, _ *wire.StopStaleReadsRequest) (*wire.StaleReads, error) {
				return a.node.StopStaleReads(ctx)
			}),
		}.Serve(wire.StopStaleReads),
		service.Op[wire.UnfenceRequest, wire.UnfenceResponse]{
			Operator: "kmsd:Unfence",
			Act: onSocket(func(_ context.Context, _ *wire.UnfenceRequest) (*wire.UnfenceResponse, error) {
				return &wire.UnfenceResponse{}, a.node.Unfence()
			}),
		}.Serve(wire.Unfence),
	}
}

// onSocket limits an operation to the admin socket. A node in an outage cannot tell whether a credential has been revoked.
func onSocket[In, Out any](act func(context.Context, *In) (*Out, error)) func(context.Context, *service.Request, *In) (*Out, error) {
	return func(ctx context.Context, r *service.Request, in *In) (*Out, error) {
		if r.Principal.Type != awstypes.PrincipalLocalOperator {
			return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: r.Operation + " can be called only through a node's admin socket, without credentials."}
		}
		return act(ctx, in)
	}
}
