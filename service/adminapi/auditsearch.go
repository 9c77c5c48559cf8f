package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// searchAuditOp describes SearchAudit, which reveals the activity of every account. Its name begins
// with neither Get nor List, so that read-only policies for the cluster do not allow it.
func searchAuditOp(cfg Config) *service.Operation {
	return service.Op[wire.SearchAuditRequest, wire.SearchAuditResponse]{
		Operator: "kmsd:SearchAudit", Searches: true,
		Params: searchAuditParams,
		Read: func(ctx context.Context, r *service.Request, in *wire.SearchAuditRequest) (*wire.SearchAuditResponse, error) {
			if cfg.SearchAudit == nil {
				return nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "Audit log search is not available on this node."}
			}
			return cfg.SearchAudit(ctx, r.View, in)
		},
	}.Serve(wire.SearchAudit)
}

func searchAuditParams(in *wire.SearchAuditRequest, p *audit.Params) {
	p.OptString("key", in.Key)
	p.OptString("secret", in.Secret)
	p.OptString("parameter", in.Parameter)
	p.OptString("principal", in.Principal)
	auditquery.RecordPerson(&in.PersonFilter, p)
	p.OptString("region", in.Region)
	p.OptString("operation", in.Operation)
	p.OptString("account", in.Account)
	p.OptBool("refused", in.Refused)
	p.OptBool("denied", in.Denied)
	audit.OptInt(p, "since", in.Since)
	audit.OptInt(p, "until", in.Until)
	audit.OptInt(p, "limit", in.Limit)
	p.OptString("marker", in.Marker)
	p.OptString("verifyBefore", in.VerifyBefore)
}
