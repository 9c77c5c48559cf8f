package trailapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
)

func (a api) departureOperation() *service.Operation {
	return service.Op[admin.GetDepartureReportRequest, admin.GetDepartureReportResponse]{
		Identity: "cloudtrail:LookupEvents", Rate: searchesPerSecond, Searches: true,
		Params: func(in *admin.GetDepartureReportRequest, p *audit.Params) {
			auditquery.RecordPerson(new(personOf(in)), p)
			p.OptString("userArn", in.UserARN)
			p.OptString("identity", in.Identity)
			p.OptBool("shares", in.Shares)
			p.OptBool("references", in.References)
			p.OptBool("teams", in.Teams)
		},
		Read: a.departureReport,
	}.Serve(admin.GetDepartureReport)
}

func personOf(in *admin.GetDepartureReportRequest) admin.PersonFilter {
	return admin.PersonFilter{User: in.User, Issuer: in.Issuer, Subject: in.Subject}
}

// A departure computes one page of the report on a person who leaves.
type departure struct {
	api
	r         *service.Request
	who       admin.PersonFilter
	at        reportPosition
	out       admin.GetDepartureReportResponse
	maySearch func(region string) bool
	// identity is set instead of who in the report on a team or an application.
	identity *identity
	// onlyShares is set if the report lists the identity's shares of keys, and nothing else.
	onlyShares bool
	// onlyReferences is set if the report lists the policies and grants that name the identity, and nothing else.
	onlyReferences bool
}

// A reportPosition is the content of a marker.
type reportPosition struct {
	Part  int
	Names personNames
	// To is the latest second that remains in a part that searches the log. Pages counts that part's pages.
	To    int64
	Pages int
	// NoWayBack is set while all pages of leftovers show that the person has no other way into the account.
	NoWayBack bool
	// These name the last resource that was examined for dependents.
	Kind          int
	Region, After string
	// Owned counts the keys that a team was found to own.
	Owned int `json:",omitempty"`
}

// reportParts fill one page each, and report whether their part is complete. The most urgent come first.
var reportParts = []func(*departure, context.Context) (done bool, err error){
	(*departure).values, (*departure).leftovers, (*departure).dependents, (*departure).keysUsed,
}

// teamParts replace reportParts if the request asks only for the person's teams.
var teamParts = []func(*departure, context.Context) (done bool, err error){(*departure).teams}

func (a api) departureReport(ctx context.Context, r *service.Request, in *admin.GetDepartureReportRequest) (*admin.GetDepartureReportResponse, error) {
	onlyTeams := in.Teams != nil && *in.Teams
	if in.Identity != nil && !onlyTeams {
		return identityReport(ctx, r, in)
	}
	namesUser := isRoot(r, personOf(in)) || (in.User != nil && awstypes.IsUserID(*in.User))
	isUser := namesUser && in.Issuer == nil && in.Subject == nil
	isSubject := in.User == nil && in.UserARN == nil && in.Issuer != nil && in.Subject != nil
	switch {
	case in.Shares != nil, in.References != nil:
		return nil, refusal(awstypes.CodeValidation, "Shares and references are listed only for an identity.")
	case !a.scans():
		return nil, errNoScan
	case !isUser && !isSubject:
		return nil, refusal(awstypes.CodeValidation, "A report needs a user's unique ID, the ARN of your account's root user, or an issuer and a subject.")
	}
	d := &departure{api: a, r: r, who: personOf(in), maySearch: searchableRegions(r)}
	if in.UserARN != nil {
		d.at.Names.UserARN = *in.UserARN
	}
	parts := reportParts
	if onlyTeams {
		parts = teamParts
	}
	markers := pagetoken.For("GetDepartureReport", r.Principal.Account, d.who)
	if !markers.Unmarshal(in.Marker, &d.at) || d.at.Part < 0 || d.at.Part >= len(parts) || d.at.Names.count() > maxNames {
		return nil, errMarker
	}
	d.out.Addresses = []admin.AddressUsed{}
	done, err := parts[d.at.Part](d, ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: searching for events: %w", awstypes.ErrUnavailable, err)
	}
	if done {
		d.at = reportPosition{Part: d.at.Part + 1, Names: d.at.Names}
	}
	if d.at.Part < len(parts) {
		d.out.NextMarker = markers.Marshal(d.at)
	}
	return &d.out, nil
}

func (d *departure) values(ctx context.Context) (done bool, err error) {
	found := newReads(d.r)
	found.observe = d.noteAddress
	page, err := d.knownValues(ctx, found, d.who, slices.Concat(readOperations, storeOperations), d.at.To)
	d.out.Values = page.Values
	d.out.NotSearched = page.NotSearched
	d.out.Since = page.beginning
	d.at.To = page.next
	return page.next == 0, err
}

// These are the reasons for an incomplete report.
const (
	missedRecords = "Some of what they set up or used may be missing, because this node lacks audit records."
	missedRegions = "Some of what they set up or used may be missing, because you may not search every Region. " +
		"An operator's kmsd audit search covers them all."
)

// scan visits one page of the person's successful calls, and returns the latest second that remains, or 0.
// visit must take each new row from the budget.
func (d *departure) scan(ctx context.Context, operations []string, rows *service.PageLimit, visit func(*search.Event)) (next int64, err error) {
	q := successfulCalls(d.r, operations)
	q.To = d.at.To
	q.Enough = rows.Full
	since, err := d.scanPerson(ctx, d.r, q, d.who, func(e *search.Event) {
		if d.maySearch(string(e.Region)) {
			d.noteAddress(e)
			visit(e)
		} else {
			d.notChecked(missedRegions)
		}
	})
	return max(0, since-1), err
}

func (d *departure) notChecked(sentence string) {
	if !slices.Contains(d.out.NotChecked, sentence) {
		d.out.NotChecked = append(d.out.NotChecked, sentence)
	}
}

func timeOf(e *search.Event) time.Time { return time.Unix(e.Time, 0).UTC() }
