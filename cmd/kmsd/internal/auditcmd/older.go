package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
)

// This file keeps searches working on nodes of earlier releases.

// pagesOfOlderNode applies the filters that a node rejects to the records that it returns without them.
func (c *auditSearchCmd) pagesOfOlderNode(ctx context.Context, std *cli.Streams, in admin.SearchAuditRequest) (pager, error) {
	var local search.Query
	auditquery.Narrow(&local, &admin.SearchEventsRequest{PersonFilter: in.PersonFilter, Denied: in.Denied}, nil)
	if in.Region != nil && c.own == nil {
		auditquery.Require(&local, search.Region, *in.Region)
		in.Region = nil
	}
	if in.PersonFilter != (admin.PersonFilter{}) {
		fmt.Fprintln(std.Err, "The results may be partial, because the node's release does not record who holds a role session. Search for the roles with --principal.")
		in.PersonFilter = admin.PersonFilter{}
	}
	if in.Denied != nil {
		in.Denied = nil
		in.Refused = new(true)
	}
	next, err := c.pages(ctx, std, &in)
	return func(int) (*admin.SearchAuditResponse, error) {
		page, err := next(admin.MaxSearchAuditLimit)
		if err != nil {
			return nil, err
		}
		page.Records = slices.DeleteFunc(page.Records, func(record string) bool {
			var e search.Event
			return e.Parse([]byte(record)) == nil && !e.Matches(local.Conditions)
		})
		return page, nil
	}, err
}

// lookupInterval keeps LookupEvents within its quota.
const lookupInterval = time.Second / 2

// pagesOfLookup reads all events of the period, on a node that lacks the search route.
func (s *accountSearch) pagesOfLookup(ctx context.Context, in *admin.SearchAuditRequest) (pager, error) {
	q, err := server.AuditQuery(ctx, s.lookup, nil, in)
	if unknown, ok := errors.AsType[*awstypes.Error](err); ok {
		err = &cli.ExitError{Code: cli.ExitRefused, Err: unknown}
	}
	return func(int) (*admin.SearchAuditResponse, error) {
		page, err := s.lookup(ctx, q)
		q.Before = page.Next
		out := new(admin.SearchAuditResponse)
		for _, found := range page.Events {
			out.Records = append(out.Records, string(found.Line))
		}
		if page.Next != nil {
			out.NextMarker = "more"
		}
		return out, err
	}, err
}

// lookup is a server.SearchFunc that ignores the limit. A Place holds the token of LookupEvents as its Log.
func (s *accountSearch) lookup(ctx context.Context, q *search.Query) (page search.Page, err error) {
	in := kmsclient.Input{"StartTime": q.From}
	if q.To != 0 {
		in["EndTime"] = q.To
	}
	if q.Before != nil {
		in["NextToken"] = q.Before.Log
	}
	var out struct {
		Events    []struct{ CloudTrailEvent string }
		NextToken string
	}
	s.pace(ctx, lookupInterval)
	err = s.client.Call(ctx, "cloudtrail:LookupEvents", in, &out)
	for _, found := range out.Events {
		var e search.Event
		if e.Parse([]byte(found.CloudTrailEvent)) == nil && e.Matches(q.Conditions) {
			page.Events = append(page.Events, search.Found{Line: e.Line})
		}
	}
	if out.NextToken != "" {
		page.Next = &search.Place{Log: out.NextToken}
	}
	return page, err
}
