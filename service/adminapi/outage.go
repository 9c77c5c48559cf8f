package adminapi

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// An outageNode is a Node whose operator can decide what it serves in an outage.
type outageNode interface {
	StartStaleReads(context.Context, time.Duration) (*wire.StaleReads, error)
	StopStaleReads(context.Context) (*wire.StaleReads, error)
	Unfence() error
}

func (a *api) outageOps() []*service.Row {
	start := outageOp(a, "StartStaleReads", func(ctx context.Context, n outageNode, in *wire.StartStaleReadsRequest) (*wire.StaleReads, error) {
		return n.StartStaleReads(ctx, time.Duration(*in.Seconds)*time.Second)
	})
	start.Params = func(in *wire.StartStaleReadsRequest, p *audit.Params) { audit.OptInt(p, "seconds", in.Seconds) }
	return []*service.Row{
		start.Row(),
		outageOp(a, "StopStaleReads", func(ctx context.Context, n outageNode, _ *wire.StopStaleReadsRequest) (*wire.StaleReads, error) {
			return n.StopStaleReads(ctx)
		}).Row(),
		outageOp(a, "Unfence", func(_ context.Context, n outageNode, _ *wire.UnfenceRequest) (*wire.UnfenceResponse, error) {
			return &wire.UnfenceResponse{}, n.Unfence()
		}).Row(),
	}
}

// outageOp describes an operation for the admin socket only. A node in an outage cannot tell whether a
// credential has been revoked.
func outageOp[In, Out any](a *api, name string, act func(context.Context, outageNode, *In) (*Out, error)) service.Op[In, Out] {
	return service.Op[In, Out]{
		Traits: service.Traits{Service: wire.ServiceName, Name: name, Operator: "kmsd:" + name, Local: true},
		Act: func(ctx context.Context, r *service.Request, in *In) (*Out, error) {
			node, ok := a.node.(outageNode)
			switch {
			case r.Principal.Type != kms.PrincipalLocalOperator:
				return nil, &kms.Error{Code: kms.CodeAccessDenied, Message: name + " can be called only through a node's admin socket, without credentials."}
			case !ok:
				return nil, &kms.Error{Code: kms.CodeUnsupportedOperation, Message: "This node does not support " + name + "."}
			}
			return act(ctx, node, in)
		},
	}
}
