package trailapi

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

// searchesPerSecond limits SearchEvents for an account, on each node.
const searchesPerSecond = 10

func (a api) searchOperation() *service.Operation {
	return service.Op[admin.SearchEventsRequest, admin.SearchEventsResponse]{
		Identity: "cloudtrail:LookupEvents", Rate: searchesPerSecond, Searches: true,
		Params: searchParams, Read: a.searchEvents,
	}.Serve(admin.SearchEvents)
}

func searchParams(in *admin.SearchEventsRequest, p *audit.Params) {
	p.OptString("key", in.Key)
	p.OptString("secret", in.Secret)
	p.OptString("parameter", in.Parameter)
	p.OptString("principal", in.Principal)
	auditquery.RecordPerson(&in.PersonFilter, p)
	p.OptBool("valuesRead", in.ValuesRead)
	p.OptString("operation", in.Operation)
	p.OptString("eventId", in.EventID)
	p.OptString("source", in.Source)
	p.OptString("resourceType", in.ResourceType)
	p.Strings("resources", in.Resources)
	p.OptBool("wholeLog", in.WholeLog)
	p.OptBool("refused", in.Refused)
	p.OptBool("denied", in.Denied)
	p.OptBool("readOnly", in.ReadOnly)
	audit.OptInt(p, "since", in.Since)
	audit.OptInt(p, "until", in.Until)
}

// searchEvents does the work of at most two pages of package search.
func (a api) searchEvents(ctx context.Context, r *service.Request, in *admin.SearchEventsRequest) (*admin.SearchEventsResponse, error) {
	if in.ValuesRead != nil && *in.ValuesRead {
		return a.valuesRead(ctx, r, in)
	}
	markers := pagetoken.For("SearchEvents", r.Principal.Account, r.Region)
	q := visibleEvents(r, in)
	if in.Marker != nil {
		position, _ := markers.Position(in.Marker)
		q.Before = new(search.Place)
		if _, err := fmt.Sscanf(position, placeFormat, &q.Before.Time, &q.Before.Seq, &q.Before.Log); err != nil {
			return nil, errMarker
		}
	}
	out := &admin.SearchEventsResponse{}
	if err := widen(q, r, in, out); err != nil {
		return nil, err
	}
	var keys []string
	names, err := a.newAliases(r)
	if err == nil && in.Key != nil {
		since := cmp.Or(in.Since, &q.From)
		keys, out.AliasIncomplete, err = names.resolve(ctx, *in.Key, max(q.From, *since))
	}
	if err != nil {
		return nil, err
	}
	filters := *in
	if in.Operation != nil && a.Spell != nil {
		if name, known := a.Spell(*in.Operation); known {
			filters.Operation = &name
		}
	}
	auditquery.Narrow(q, &filters, keys)
	if q.To != 0 && q.To < q.From {
		return nil, refusal(awstypes.CodeValidation, "The period must begin before it ends, and include a part of the last 90 days.")
	}
	page, err := a.search(ctx, q)
	if err != nil {
		return nil, err
	}
	if a.Missing != nil && len(a.Missing(r.View, q.From, q.To)) > 0 { // the search may have found a gap
		out.Incomplete = true
	}
	out.Events, out.SearchedTo = takeEvents(&page, names), time.Unix(q.From, 0).UTC()
	if p := page.Next; p != nil {
		out.SearchedTo, out.NextMarker = time.Unix(p.Time, 0).UTC(), *markers.Token(fmt.Sprintf(placeFormat, p.Time, p.Seq, p.Log))
	}
	return out, nil
}

var errMarker = refusal(awstypes.CodeInvalidMarker, "The marker is damaged, or belongs to another search.")

const placeFormat = "%d %d %q"

func (a api) search(ctx context.Context, q *search.Query) (search.Page, error) {
	page, err := a.Search(ctx, q)
	if err != nil {
		err = fmt.Errorf("%w: searching for events: %w", awstypes.ErrUnavailable, err)
	}
	return page, err
}

// takeEvents returns the events that fit into a response, and ends the page after them.
func takeEvents(page *search.Page, names *aliases) []admin.FoundEvent {
	var e search.Event
	var budget service.PageLimit
	events := []admin.FoundEvent{}
	for i, found := range page.Events {
		_ = e.Parse(found.Line) // the search has parsed it too
		event := admin.FoundEvent{Record: string(search.Record(e.Line)), Aliases: names.of(&e)}
		if refs := e.ResourceRefs(); len(refs) > 0 {
			event.Resource = string(refs[0].Name)
		}
		if !budget.Take(event) {
			page.Next = &page.Events[i-1].Place
			break
		}
		events = append(events, event)
	}
	return events
}

// visibleEvents returns the query for the caller's events, before the filters.
func visibleEvents(r *service.Request, in *admin.SearchEventsRequest) *search.Query {
	q := query(r, &wire.LookupEventsRequest{MaxResults: in.Limit}, nil)
	// Anyone can get a console session or send its User-Agent, but nobody else has this session's access key.
	if own := r.Principal.AccessKeyID; in.HideOwnReads != nil && *in.HideOwnReads && r.Principal.Session != nil {
		q.Except = func(e *search.Event) bool { return string(e.Caller.AccessKeyID) == own && auditquery.IsLookup(e) }
	}
	return q
}
