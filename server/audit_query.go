package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

// SearchFunc searches audit records, either in a directory or in a node's index.
type SearchFunc func(context.Context, *search.Query) (search.Page, error)

// AuditQuery converts a SearchAudit request to a query. view is nil if no replicated state is
// available. For an unknown operation or alias it returns both the query and a *awstypes.Error.
func AuditQuery(ctx context.Context, find SearchFunc, view *fsm.View, in *admin.SearchAuditRequest) (*search.Query, error) {
	q := &search.Query{Limit: admin.MaxSearchAuditLimit}
	if in.Account != nil {
		auditquery.Require(q, search.Account, *in.Account)
	}
	if in.Region != nil {
		auditquery.Require(q, search.Region, *in.Region)
	}
	filters := auditquery.Filters(in)
	var keys []string
	var unknown error
	if in.Key != nil {
		names, known, err := resolveKey(ctx, find, view, *in.Key, in.Account)
		if err != nil {
			return nil, err
		}
		if !known {
			unknown = &awstypes.Error{Code: awstypes.CodeNotFound, Message: fmt.Sprintf(
				"No audit record shows which key %q refers to. Check the alias, or search by key ID.", *in.Key)}
		}
		keys = names
	}
	if in.Operation != nil {
		name, known, err := resolveOperation(ctx, find, *in.Operation)
		if err != nil {
			return nil, err
		}
		if !known {
			unknown = &awstypes.Error{Code: awstypes.CodeValidation, Message: fmt.Sprintf("There is no operation %q.", name)}
		}
		filters.Operation = &name
	}
	auditquery.Narrow(q, filters, keys)
	return q, unknown
}

// eventNames are the operations of all services and the events that kmsd records without a call.
var eventNames = sync.OnceValue(func() []string {
	names := []string{
		eventSignDigests, "DeleteAuditRecords", "Fence", "FindDamagedAuditFile", "FindLostAuditRecords", "FindMissingAuditRecords",
		"RestoreCluster", "StaleReads", "SuppressAuditRecords", "SynchronizeMultiRegionKey", audit.EventStartNode, audit.EventStopNode, invalidcred.Event,
	}
	for _, s := range apis.Served.Services() {
		for _, op := range s.Operations {
			names = append(names, op.Name)
		}
	}
	pipeline := operations.Config(operations.Backends{})
	for _, op := range pipeline.Operations { // these include the admin and XKS proxy APIs
		names = append(names, op.Name)
	}
	for _, task := range pipeline.Due {
		names = append(names, task.Event)
	}
	for _, task := range pipeline.Tasks {
		names = append(names, task.Event)
	}
	return names
})

// SpellOperation returns the API's spelling of an operation, and whether this release knows it.
func SpellOperation(text string) (name string, known bool) {
	name = text[strings.IndexByte(text, ':')+1:]
	for _, spelled := range eventNames() {
		if strings.EqualFold(spelled, name) {
			return spelled, true
		}
	}
	return name, false
}

// resolveOperation is like SpellOperation. It also searches the records, because
// another release may have recorded an operation that this one does not know.
func resolveOperation(ctx context.Context, find SearchFunc, text string) (name string, known bool, err error) {
	name, known = SpellOperation(text)
	if known {
		return name, true, nil
	}
	q := &search.Query{Limit: 1, Conditions: []search.Condition{{Attribute: search.EventName, Values: []string{name}}}}
	err = eachRecord(ctx, find, q, func(*search.Event) bool {
		known = true
		return false
	})
	return name, known, err
}

// resolveKey returns the resource names to search for a key. For an alias, these include the keys
// that records mention together with the alias, and the key that it currently points to.
func resolveKey(ctx context.Context, find SearchFunc, view *fsm.View, name string, account *string) (names []string, known bool, err error) {
	names = []string{name}
	if !auditquery.IsAlias(name) {
		return names, true, nil
	}
	q := &search.Query{Limit: admin.MaxSearchAuditLimit, Conditions: []search.Condition{{Attribute: search.ResourceName, Values: []string{name}}}}
	auditquery.RequireAliasChange(q)
	if account != nil && !strings.HasPrefix(name, "arn:") {
		q.Conditions = append(q.Conditions, search.Condition{Attribute: search.Account, Values: []string{*account}})
	}
	err = eachRecord(ctx, find, q, func(e *search.Event) bool {
		known = true
		for _, r := range e.Resources {
			if key := string(r.ARN); e.ErrorCode == nil && !strings.Contains(key, ":alias/") {
				names = append(names, key)
			}
		}
		return true
	})
	if view != nil {
		names = append(names, keysOfAlias(view, name, account)...)
	}
	slices.Sort(names)
	return slices.Compact(names), known || len(names) > 1, err
}

// keysOfAlias returns the ARNs of the keys that an alias, given by name or ARN, currently points
// to.
func keysOfAlias(view *fsm.View, name string, account *string) (arns []string) {
	arn, isARN := awstypes.ParseARN(name)
	for a := range view.Snapshot().EachAlias() {
		byName := a.Name == name && (account == nil || *account == a.Account)
		if byName || isARN && a.Name == arn.Resource && a.Account == arn.Account && a.Region == arn.Region {
			arns = append(arns, awstypes.KeyARN(a.Region, a.Account, a.KeyID))
		}
	}
	return arns
}

// RecordedAliases returns an alias for each key ARN that has one according to the records, for a
// search without the replicated state.
func RecordedAliases(ctx context.Context, find SearchFunc) (map[string]string, error) {
	q := &search.Query{Limit: admin.MaxSearchAuditLimit}
	auditquery.Require(q, search.EventName, "CreateAlias", "UpdateAlias", "DeleteAlias")
	auditquery.Require(q, search.Refused, "false")
	aliases := map[string]string{}
	changedLater := map[string]bool{}
	err := eachRecord(ctx, find, q, func(e *search.Event) bool {
		var alias, key string
		for _, r := range e.Resources {
			if auditquery.IsAlias(string(r.ARN)) {
				alias = string(r.ARN)
			} else {
				key = string(r.ARN)
			}
		}
		if !changedLater[alias] && string(e.Name) != "DeleteAlias" {
			aliases[key] = alias[strings.LastIndexByte(alias, ':')+1:]
		}
		changedLater[alias] = true
		return len(changedLater) < maxRecordedAliases
	})
	return aliases, err
}

// maxRecordedAliases limits the work of RecordedAliases.
const maxRecordedAliases = 2000

// eachRecord calls visit for the records of a query, as long as it returns true.
func eachRecord(ctx context.Context, find SearchFunc, q *search.Query, visit func(*search.Event) bool) error {
	var e search.Event
	for {
		page, err := find(ctx, q)
		if err != nil {
			return err
		}
		for _, event := range page.Events {
			if err := e.Parse(event.Line); err == nil && !visit(&e) {
				return nil
			}
		}
		if page.Next == nil {
			return nil
		}
		q.Before = page.Next
	}
}

// NextRecords returns the next page of a query's results and advances the query past it.
func NextRecords(ctx context.Context, find SearchFunc, q *search.Query) (*admin.SearchAuditResponse, error) {
	page, err := find(ctx, q)
	if err != nil {
		return nil, err
	}
	out, budget := &admin.SearchAuditResponse{}, service.PageLimit{}
	for i, event := range page.Events {
		fits := budget.Take([]string{string(event.Line)})
		if !fits {
			page.Next = &page.Events[i-1].Place
			break
		}
		out.Records = append(out.Records, string(event.Line))
	}
	q.Before = page.Next
	if p := page.Next; p != nil {
		out.SearchedTo = time.Unix(p.Time, 0).UTC()
		out.NextMarker = pagetoken.Encode(fmt.Sprintf("%d/%d/%s", p.Time, p.Seq, p.Log))
	}
	return out, nil
}

// ParseSearchMarker returns the log position that a NextMarker encodes.
func ParseSearchMarker(marker string) (*search.Place, error) {
	text, ok := pagetoken.Decode(marker)
	parts := strings.SplitN(text, "/", 3)
	p := &search.Place{Log: parts[len(parts)-1]}
	if _, err := fmt.Sscanf(text, "%d/%d/", &p.Time, &p.Seq); !ok || err != nil {
		return nil, &awstypes.Error{Code: awstypes.CodeValidation, Message: "The marker is invalid. Use the NextMarker of a previous search."}
	}
	return p, nil
}
