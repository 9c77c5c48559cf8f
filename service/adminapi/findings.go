package adminapi

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// A page of findings ends at the first of these limits, or at service.PageBytes.
const (
	maxPageFindings = 1000
	maxPageItems    = 10_000 // examined, with or without findings
	maxPageTime     = 50 * time.Millisecond
)

// findingsOp describes ListAccessFindings, which covers all accounts. It runs in the search pool,
// so that a review uses at most a quarter of the CPUs.
func findingsOp() *service.Operation {
	reviewer := new(Reviewer)
	return service.Op[wire.ListAccessFindingsRequest, wire.ListAccessFindingsResponse]{
		Operator: "kmsd:ListAccessFindings", Searches: true,
		Params: func(in *wire.ListAccessFindingsRequest, p *audit.Params) {
			p.OptString("account", in.Account)
			p.OptString("marker", in.Marker)
		},
		Read: func(_ context.Context, r *service.Request, in *wire.ListAccessFindingsRequest) (*wire.ListAccessFindingsResponse, error) {
			if r.View == nil {
				return nil, awstypes.ErrUnavailable
			}
			return reviewer.Page(r.View, in)
		},
	}.Serve(wire.ListAccessFindings)
}

// A Reviewer serves ListAccessFindings from the state of a node or of a backup. The zero value is
// ready for use, and safe for concurrent use.
type Reviewer struct{ policies findingsCache }

// Page returns one page of findings. Errors: NotFoundException for an account that does not exist,
// and ValidationException for a malformed marker.
func (r *Reviewer) Page(view *fsm.View, in *wire.ListAccessFindingsRequest) (*wire.ListAccessFindingsResponse, error) {
	p := &findingsPage{view: view, policies: &r.policies, compiled: service.CompiledPolicies{}, began: time.Now()}
	p.cleanKeyPolicies = map[[32]byte]bool{}
	p.out.Findings = []wire.AccessFinding{}
	if in.Account != nil {
		p.account = *in.Account
		if _, ok := view.Account(p.account); !ok {
			return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + p.account + " does not exist."}
		}
	}
	if in.Marker != nil {
		at, ok := parseReviewMarker(*in.Marker)
		if !ok {
			return nil, invalid("The marker is not from a page of this list.")
		}
		p.at = at
	}
	for p.at.section < len(reviewSections) {
		finished := reviewSections[p.at.section](p)
		if !finished {
			p.out.NextMarker = p.at.marker()
			break
		}
		p.at = reviewPosition{section: p.at.section + 1}
	}
	return &p.out, nil
}

// A reviewPosition identifies the next finding to list. It can point into a policy, because the
// findings of one policy can exceed a page.
type reviewPosition struct {
	section int    // index in reviewSections
	record  string // id for fsm.Scan
	item    int    // index among the record's items
	finding int    // index among the item's findings
}

const markerFormat = "%d.%d.%d.%s"

func (p *reviewPosition) marker() string {
	return fmt.Sprintf(markerFormat, p.section, p.item, p.finding, pagetoken.Encode(p.record))
}

func parseReviewMarker(marker string) (p reviewPosition, ok bool) {
	var encoded string
	if _, err := fmt.Sscanf(marker, markerFormat, &p.section, &p.item, &p.finding, &encoded); err != nil {
		return p, false
	}
	p.record, ok = pagetoken.Decode(encoded)
	return p, ok && min(p.section, p.item, p.finding) >= 0 && p.section < len(reviewSections) && p.marker() == marker
}

// findingsPage builds one page.
type findingsPage struct {
	view     *fsm.View
	policies *findingsCache
	account  string // empty for all
	at       reviewPosition
	out      wire.ListAccessFindingsResponse

	compiled service.CompiledPolicies
	began    time.Time
	items    int
	budget   service.PageLimit
	// cleanKeyPolicies has the hashes of the policies that have no findings on any key.
	cleanKeyPolicies map[[32]byte]bool
	// replication is by account, and nil until it is needed.
	replication map[string]replication
}

// reviewSection returns a function that adds the findings in all records of one type to a page,
// starting at the page's position. The function returns false if the page is full before the end.
func reviewSection[R fsm.Scannable](owner func(R) string, items func(*findingsPage, R) []reviewItem) func(*findingsPage) bool {
	return func(p *findingsPage) bool {
		for id, rec := range fsm.Scan[R](p.view, p.at.record) {
			if id != p.at.record {
				p.at = reviewPosition{section: p.at.section, record: id}
			}
			if p.exhausted() {
				return false
			}
			var list []reviewItem
			if p.includes(owner(rec)) {
				list = items(p, rec)
			}
			complete := p.add(owner(rec), list)
			if !complete {
				return false
			}
		}
		return true
	}
}

// includes reports whether the page covers the account. Closed accounts are skipped, because nobody
// can use or change their resources.
func (p *findingsPage) includes(account string) bool {
	return (p.account == "" || account == p.account) && isOpen(p.view.Snapshot(), account)
}

// lookup returns a view for a few reads. Each read searches the read set of its view, so one view
// for a whole page would take quadratic time.
func (p *findingsPage) lookup() *fsm.View { return p.view.Snapshot().View() }

// exhausted reports whether the page has done its share of work. It is false until the page has
// made progress.
func (p *findingsPage) exhausted() bool {
	return p.items >= maxPageItems || p.items > 0 && time.Since(p.began) > maxPageTime
}

// add adds the findings of one record, and returns false if the page is full before their end.
func (p *findingsPage) add(account string, items []reviewItem) bool {
	if p.at.item >= len(items) {
		p.items++
	}
	for ; p.at.item < len(items); p.at.item, p.at.finding = p.at.item+1, 0 {
		if p.exhausted() {
			return false
		}
		p.items++
		item := &items[p.at.item]
		for found := item.find(); p.at.finding < len(found); p.at.finding++ {
			shown := shownFinding(account, item, &found[p.at.finding])
			fits := p.budget.Take(shown)
			if !fits || len(p.out.Findings) == maxPageFindings {
				return false
			}
			p.out.Findings = append(p.out.Findings, shown)
		}
	}
	return true
}

func shownFinding(account string, item *reviewItem, f *iam.Finding) wire.AccessFinding {
	shown := wire.AccessFinding{
		AccountID: account, Resource: item.resource, Kind: item.kind, Name: item.name,
		Sid: f.Sid, Code: f.Code, Detail: f.Detail,
	}
	if f.Statement > 0 {
		shown.Statement = new(f.Statement - 1)
	}
	return shown
}
