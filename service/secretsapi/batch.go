package secretsapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// maxBatch is the default and the maximum of a batch's MaxResults.
const maxBatch = 20

var batchGetSecretValueOp = operation("BatchGetSecretValue", ownQuota,
	service.Op[wire.BatchGetSecretValueRequest, wire.BatchGetSecretValueResponse]{
		Also: func(in *wire.BatchGetSecretValueRequest) []string {
			if in.SecretIdList == nil {
				return []string{action("ListSecrets")}
			}
			return nil
		},
		Check: checkBatch,
		Params: func(in *wire.BatchGetSecretValueRequest, p *audit.Params) {
			if in.SecretIdList != nil {
				p.Strings("secretIdList", in.SecretIdList)
			}
			filterParams(in.Filters, p)
			pageParams(in.MaxResults, in.NextToken, p)
		},
		Read: batchGetSecretValue,
	})

func checkBatch(in *wire.BatchGetSecretValueRequest) error {
	switch byID := in.SecretIdList != nil; {
	case byID && len(in.Filters) > 0, !byID && in.Filters == nil:
		return invalidParameter("Either 'SecretIdList' or 'Filters' must be provided, but not both.")
	case byID && in.MaxResults != nil:
		return invalidParameter("'Filters' not specified. 'Filters' must also be specified when 'MaxResults' is provided.")
	case byID && in.NextToken != nil:
		return errInvalidToken
	}
	return checkFilters(in.Filters)
}

// A batch collects the results of BatchGetSecretValue.
type batch struct {
	wire.BatchGetSecretValueResponse
	r *service.Request
	// budget limits a page of filtered secrets. It is nil for a list of IDs, which has no pages.
	budget *service.PageLimit
	// err fails the whole call.
	err error
}

func batchGetSecretValue(ctx context.Context, r *service.Request, in *wire.BatchGetSecretValueRequest) (*wire.BatchGetSecretValueResponse, error) {
	b := &batch{r: r}
	b.SecretValues, b.Errors = []wire.SecretValueEntry{}, []wire.APIErrorType{}
	for i, id := range in.SecretIdList {
		if b.err == nil && !slices.Contains(in.SecretIdList[:i], id) {
			b.add(ctx, id)
		}
	}
	if in.SecretIdList != nil {
		return &b.BatchGetSecretValueResponse, b.err
	}
	b.budget = new(service.PageLimit)
	q := query{account: r.Principal.Account, region: r.Region, filters: in.Filters}
	next, err := q.page(r.View, in.NextToken, cmp.Or(value(in.MaxResults), maxBatch), func(s *fsm.Secret) bool {
		return b.add(ctx, s.ARN())
	})
	b.NextToken = next
	return &b.BatchGetSecretValueResponse, cmp.Or(err, b.err)
}

// add reads a secret as a call of its own, and reports whether the result was added.
func (b *batch) add(ctx context.Context, id string) bool {
	call := service.Subcall{Service: wire.ServiceName, Operation: "GetSecretValue", RequestID: b.r.RequestID + ":" + id}
	got, err := service.Invoke[wire.GetSecretValueResponse](ctx, b.r, call, &wire.GetSecretValueRequest{SecretId: id})
	if refused := refusal(err); refused != nil && b.r.View.Stale() == nil { // no refusal of a stale node is final
		b.Errors = append(b.Errors, wire.APIErrorType{SecretId: &id, ErrorCode: &refused.Code, Message: &refused.Message})
		return true
	}
	if err != nil {
		b.err = err
		return false
	}
	entry := wire.SecretValueEntry(*got)
	if b.budget != nil && !fits(b.budget, entry) {
		return false
	}
	b.SecretValues = append(b.SecretValues, entry)
	return true
}

// fits counts a binary value by the length of its base64 form.
func fits(budget *service.PageLimit, entry wire.SecretValueEntry) bool {
	encoded := strings.Repeat("A", base64.StdEncoding.EncodedLen(len(entry.SecretBinary)))
	entry.SecretBinary = nil
	return budget.Take(entry, encoded)
}
