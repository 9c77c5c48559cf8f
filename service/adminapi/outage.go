package adminapi

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// An outageNode is a Node whose operator can decide what it serves in an outage.
type outageNode interface {
	StartStaleReads(context.Context, time.Duration) (*wire.StaleReads, error)
	StopStaleReads(context.Context) (*wire.StaleReads, error)
	Unfence() error
}

func (a *api) outageOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.StartStaleReadsRequest, wire.StaleReads]{
			Traits: service.Traits{Operator: "kmsd:StartStaleReads"},
			Params: func(in *wire.StartStaleReadsRequest, p *audit.Params) { audit.OptInt(p, "seconds", in.Seconds) },
			Act: onSocket(a, func(ctx context.Context, n outageNode, in *wire.StartStaleReadsRequest) (*wire.StaleReads, error) {
				return n.StartStaleReads(ctx, time.Duration(*in.Seconds)*time.Second)
			}),
		}.Serve(wire.StartStaleReads),
		service.Op[wire.StopStaleReadsRequest, wire.StaleReads]{
			Traits: service.Traits{Operator: "kmsd:StopStaleReads"},
			Act: onSocket(a, func(ctx context.Context, n outageNode, _ *wire.StopStaleReadsRequest) (*wire.StaleReads, error) {
				return n.StopStaleReads(ctx)
			}),
		}.Serve(wire.StopStaleReads),
		service.Op[wire.UnfenceRequest, wire.UnfenceResponse]{
			Traits: service.Traits{Operator: "kmsd:Unfence"},
			Act: onSocket(a, func(_ context.Context, n outageNode, _ *wire.UnfenceRequest) (*wire.UnfenceResponse, error) {
				return &wire.UnfenceResponse{}, n.Unfence()
			}),
		}.Serve(wire.Unfence),
	}
}

// onSocket limits an operation to the admin socket. A node in an outage cannot tell whether a credential has been revoked.
func onSocket[In, Out any](a *api, act func(context.Context, outageNode, *In) (*Out, error)) func(context.Context, *service.Request, *In) (*Out, error) {
	return func(ctx context.Context, r *service.Request, in *In) (*Out, error) {
		node, ok := a.node.(outageNode)
		switch {
		case r.Principal.Type != awstypes.PrincipalLocalOperator:
			return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: r.Operation + " can be called only through a node's admin socket, without credentials."}
		case !ok:
			return nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "This node does not support " + r.Operation + "."}
		}
		return act(ctx, node, in)
	}
}
