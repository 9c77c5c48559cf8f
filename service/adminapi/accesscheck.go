package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// checkAccessOp describes CheckAccess. It needs no permission, because callers could find out the
// same by making the calls.
func checkAccessOp() *service.Operation {
	return service.Op[wire.CheckAccessRequest, wire.CheckAccessResponse]{
		Open: true,
		Params: func(in *wire.CheckAccessRequest, p *audit.Params) {
			p.Objects("checks", len(in.Checks), func(i int, p *audit.Params) {
				p.String("action", in.Checks[i].Action)
				p.OptString("resource", in.Checks[i].Resource)
			})
		},
		Read: func(ctx context.Context, r *service.Request, in *wire.CheckAccessRequest) (*wire.CheckAccessResponse, error) {
			return r.CheckAccess(ctx, in)
		},
	}.Serve(wire.CheckAccess)
}
