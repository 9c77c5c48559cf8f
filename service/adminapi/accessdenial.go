package adminapi

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

const (
	lookupEventsAction = "cloudtrail:LookupEvents"
	// lookBack is how far back LookupEvents finds events.
	lookBack = 90 * 24 * time.Hour
	// searchesPerSecond limits each operation that searches the audit records, per account.
	searchesPerSecond = 5
)

// explainDenialOp describes ExplainDenial. The permission on the event's resource is checked once the
// event is found.
func explainDenialOp(cfg Config) *service.Operation {
	return service.Op[wire.ExplainDenialRequest, wire.ExplainDenialResponse]{
		Identity: lookupEventsAction, Searches: true, Rate: searchesPerSecond,
		Params: func(in *wire.ExplainDenialRequest, p *audit.Params) { p.String("eventId", in.EventID) },
		Read:   cfg.explainDenial,
	}.Serve(wire.ExplainDenial)
}

func (cfg Config) explainDenial(ctx context.Context, r *service.Request, in *wire.ExplainDenialRequest) (*wire.ExplainDenialResponse, error) {
	line, err := cfg.findEvent(ctx, r, in.EventID)
	if err != nil {
		return nil, err
	}
	out, explanation, err := r.ExplainDenial(line)
	if err != nil || explanation == nil {
		return out, err
	}
	out.Explanation = showWithAdvice(r, explanation, "")
	return out, nil
}

// maxEventPages bounds the search for one event. A page covers millions of indexed records.
const maxEventPages = 4

func (cfg Config) findEvent(ctx context.Context, r *service.Request, id string) ([]byte, error) {
	q := ownEvents(r, time.UnixMilli(r.Now).Add(-lookBack), search.Condition{Attribute: search.EventID, Values: []string{id}})
	q.Limit = 1
	for range maxEventPages {
		page, err := cfg.search(ctx, q)
		switch {
		case err != nil:
			return nil, err
		case len(page.Events) > 0:
			return page.Events[0].Line, nil
		case page.Next == nil:
			return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account has no event " + id + " in " + r.Region + "."}
		}
		q.Before = page.Next
	}
	return nil, fmt.Errorf("%w: the audit records are still being indexed", awstypes.ErrUnavailable)
}

// ownEvents returns a query for events that LookupEvents would show the caller.
func ownEvents(r *service.Request, since time.Time, also search.Condition) *search.Query {
	return &search.Query{From: since.Unix(), Conditions: []search.Condition{
		{Attribute: search.Account, Values: []string{r.Principal.Account}}, {Attribute: search.Region, Values: []string{r.Region}}, also,
	}}
}

var errNoSearch = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "Audit log search is not available on this node."}

func (cfg Config) search(ctx context.Context, q *search.Query) (search.Page, error) {
	if cfg.LookupEvents == nil {
		return search.Page{}, errNoSearch
	}
	page, err := cfg.LookupEvents(ctx, q)
	if err != nil {
		return page, fmt.Errorf("%w: searching for events: %w", awstypes.ErrUnavailable, err)
	}
	return page, nil
}
