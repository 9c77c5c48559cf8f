package trailapi

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
)

// valuesRead answers SearchEvents with the secrets and parameters that a person read. Its marker is
// the latest second that remains to be searched.
func (a api) valuesRead(ctx context.Context, r *service.Request, in *admin.SearchEventsRequest) (*admin.SearchEventsResponse, error) {
	if err := a.checkValuesRead(in); err != nil {
		return nil, err
	}
	markers := pagetoken.For("ValuesRead", r.Principal.Account)
	var top int64
	if in.Marker != nil {
		position, _ := markers.Position(in.Marker)
		if _, err := fmt.Sscan(position, &top); err != nil {
			return nil, errMarker
		}
	}
	page, err := a.knownValues(ctx, newReads(r), in.PersonFilter, readOperations, top)
	if err != nil {
		return nil, fmt.Errorf("%w: searching for events: %w", awstypes.ErrUnavailable, err)
	}
	out := &admin.SearchEventsResponse{
		Events: []admin.FoundEvent{}, SearchedTo: page.beginning, Incomplete: len(page.NotSearched) > 0, ValuesRead: &page.ValuesRead,
	}
	if page.next > 0 {
		out.SearchedTo = time.Unix(page.next, 0).UTC()
		out.NextMarker = *markers.Token(strconv.FormatInt(page.next, 10))
	}
	return out, nil
}

// A valuesPage has some of the values that a person knows.
type valuesPage struct {
	admin.ValuesRead
	// next is the latest second that remains to be searched. If it is 0, beginning is where the audit log begins.
	next      int64
	beginning time.Time
}

// knownValues searches a person's calls of the operations, from the second top backward. A top of 0 means now.
func (a api) knownValues(ctx context.Context, found *reads, who admin.PersonFilter, operations []string, top int64) (valuesPage, error) {
	operations = slices.Concat(operations, sessionOperations)
	q := successfulCalls(found.r, operations)
	q.To = top
	q.Enough = found.rows.Full
	since, err := a.scanPerson(ctx, found.r, q, who, found.add)
	if err == nil {
		err = a.addOlderSessions(ctx, found, operations)
	}
	if err != nil {
		return valuesPage{}, err
	}
	values, omittedUntil := takeNewest(found.values(), func(v admin.ValueRead) time.Time { return v.LastRead }, top)
	page := valuesPage{next: max(since-1, omittedUntil)}
	if page.next == 0 {
		page.beginning = a.noteGaps(found)
	}
	page.ValuesRead = admin.ValuesRead{Values: values, NotSearched: slices.Sorted(maps.Keys(found.notSearched))}
	return page, nil
}

// isRoot reports whether a filter names only the root user of the caller's account.
func isRoot(r *service.Request, who admin.PersonFilter) bool {
	user := who.User
	who.User = nil
	return user != nil && *user == awstypes.RootARN(r.Principal.Account) && who == admin.PersonFilter{}
}

// scanPerson is Scan, limited to one person's calls. The records of a root user name no person, so they are found by
// its ARN. It cannot assume roles, but it can issue a federated user's session.
func (a api) scanPerson(ctx context.Context, r *service.Request, q *search.Query, who admin.PersonFilter, visit func(*search.Event)) (int64, error) {
	if !isRoot(r, who) {
		auditquery.Narrow(q, &admin.SearchEventsRequest{PersonFilter: who}, nil)
		return a.Scan(ctx, q, visit)
	}
	root := *who.User
	auditquery.Require(q, search.Principal, root)
	return a.Scan(ctx, q, func(e *search.Event) {
		if string(e.Caller.ARN) == root || string(e.Caller.RoleARN) == root { // the index also matches a provider's subject
			visit(e)
		}
	})
}

var errNoScan = refusal(awstypes.CodeUnsupportedOperation, "This search is not available on this node.")

func (a api) scans() bool { return a.Scan != nil && a.Beginning != nil && a.Missing != nil }

func (a api) checkValuesRead(in *admin.SearchEventsRequest) error {
	allowed := admin.SearchEventsRequest{PersonFilter: in.PersonFilter, ValuesRead: in.ValuesRead, Marker: in.Marker}
	switch {
	case !a.scans():
		return errNoScan
	case in.User == nil && in.Subject == nil && in.Email == nil, !reflect.DeepEqual(*in, allowed):
		return refusal(awstypes.CodeValidation, "A search for the values read needs a user, a subject or an email address, and takes no other filter except the issuer.")
	}
	return nil
}

// successfulCalls selects the account's calls of the operations that succeeded.
func successfulCalls(r *service.Request, operations []string) *search.Query {
	q := new(search.Query)
	auditquery.Require(q, search.Account, r.Principal.Account)
	auditquery.Require(q, search.EventName, operations...)
	auditquery.Require(q, search.Refused, "false")
	return q
}

// maxIndexedSessions is the number of access keys up to which the index is asked for them.
const maxIndexedSessions = 200

// addOlderSessions adds the reads of the person's role sessions whose records name no person,
// because they began before cluster version 13. It finds them by their access keys.
func (a api) addOlderSessions(ctx context.Context, found *reads, operations []string) error {
	if len(found.sessions) == 0 {
		return nil
	}
	q := successfulCalls(found.r, operations)
	auditquery.Require(q, search.NoPerson, "true")
	if len(found.sessions) <= maxIndexedSessions {
		auditquery.Require(q, search.AccessKeyID, slices.Collect(maps.Keys(found.sessions))...)
	}
	chained := false
	since, err := a.Scan(ctx, q, func(e *search.Event) {
		if found.sessions[string(e.Caller.AccessKeyID)] {
			chained = chained || slices.Contains(sessionOperations, string(e.Name))
			found.add(e)
		}
	})
	if chained || since > q.From {
		found.skip("Some role sessions from before cluster version 13, whose records name no person. Search the audit log for their roles.")
	}
	return err
}

// takeNewest returns the newest items that fit into a response, and the time of the newest among the
// others. It takes all from the second top on, so that the search advances.
//
// The next page reads the records of the others again. A scan must therefore end once its items fill a response, or
// the cost of all pages would be quadratic.
func takeNewest[T any](items []T, timeOf func(T) time.Time, top int64) (taken []T, omittedUntil int64) {
	slices.SortStableFunc(items, func(a, b T) int { return timeOf(b).Compare(timeOf(a)) })
	var budget service.PageLimit
	for i, item := range items {
		fits := budget.Take(item)
		second := timeOf(item).Unix()
		if !fits && (top == 0 || second < top) {
			return items[:i], second
		}
	}
	return items, 0
}

// noteGaps notes the records that this node lacks, and returns the time from which it has every node's log.
// It names no node, because the caller need not be an operator.
func (a api) noteGaps(found *reads) time.Time {
	beginning := a.Beginning()
	for _, gap := range a.Missing(found.r.View, 0, 0) {
		switch {
		case gap.To == nil:
			found.skip("Records of a node that is down or behind. Search again when all nodes run.")
		case gap.From == nil:
			beginning = max(beginning, gap.To.Unix())
		default:
			found.skip(fmt.Sprintf("One node's records from %s to %s, which this node lacks. Search on another node.",
				gap.From.Format(time.RFC3339), gap.To.Format(time.RFC3339)))
		}
	}
	return time.Unix(beginning, 0).UTC()
}
