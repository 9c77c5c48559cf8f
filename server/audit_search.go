package server

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// searchTimeout is the timeout for one call of SearchAudit. A page normally returns after about a
// second, but resolving an alias takes longer while the index is being rebuilt.
const searchTimeout = 10 * time.Second

// searchAudit is adminapi.Config.SearchAudit.
func (n *Server) searchAudit(ctx context.Context, view *fsm.View, in *admin.SearchAuditRequest) (*admin.SearchAuditResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	out, err := n.searchPage(ctx, view, in)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = &awstypes.Error{Code: awstypes.CodeServiceUnavailable, Message: "The search timed out. The node may still be indexing its records: try again later."}
	}
	return out, err
}

func (n *Server) searchPage(ctx context.Context, view *fsm.View, in *admin.SearchAuditRequest) (*admin.SearchAuditResponse, error) {
	if in.VerifyBefore != nil {
		return n.verifyBefore(ctx, *in.VerifyBefore)
	}
	q, err := AuditQuery(ctx, n.index.Search, view, in)
	if err == nil && in.Marker != nil {
		q.Before, err = ParseSearchMarker(*in.Marker)
	}
	if err != nil {
		return nil, err
	}
	if in.Limit != nil {
		q.Limit = *in.Limit
	}
	out, err := NextRecords(ctx, n.index.Search, q)
	if err != nil {
		return nil, err
	}
	out.Aliases = currentAliases(view, out.Records)
	if in.Marker == nil || n.index.HasSuspects() { // any page can come across a gap
		out.Missing = n.missingBetween(view, q.From, q.To)
	}
	return out, nil
}

// currentAliases returns an alias for each of the records' keys that has one.
func currentAliases(view *fsm.View, records []string) map[string]string {
	aliases := map[string]string{}
	var e search.Event
	for _, record := range records {
		_ = e.Parse([]byte(record)) // the search has parsed it too
		for _, r := range e.Resources {
			arn, _ := awstypes.ParseARN(string(r.ARN))
			id, isKey := strings.CutPrefix(arn.Resource, "key/")
			if !isKey {
				continue
			}
			if first, _ := view.ListKeyAliases(arn.Account, arn.Region, id, "", 1); len(first) > 0 {
				aliases[string(r.ARN)] = first[0].Name
			}
		}
	}
	return aliases
}

func (n *Server) auditBeginning() int64 { return search.Beginning(n.searchableLogs()) }

// maxVerifiedRecords limits the work of one call with VerifyBefore.
const maxVerifiedRecords = 1 << 15

// verifyBefore checks the chain that ends with a record, in the first log or copy that has that record.
func (n *Server) verifyBefore(ctx context.Context, text string) (*admin.SearchAuditResponse, error) {
	end, ok := store.ParseMark(text)
	if !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeValidation, Message: "verifyBefore must have the form RECORD:HASH."}
	}
	start := end
	for _, log := range n.searchableLogs() {
		if start == end && log.Head() >= end.Seq {
			start = store.VerifyBefore(ctx, log.Dir, end, maxVerifiedRecords)
		}
	}
	return &admin.SearchAuditResponse{VerifiedAfter: store.FormatMark(start)}, ctx.Err()
}

// missingBetween is like missingRecords, for a period in Unix seconds. A to of 0 means no upper
// bound.
func (n *Server) missingBetween(view *fsm.View, from, to int64) []admin.MissingRecords {
	return slices.DeleteFunc(n.missingRecords(view), func(r admin.MissingRecords) bool {
		return r.To != nil && r.To.Unix() < from || r.From != nil && to != 0 && r.From.Unix() > to
	})
}

// missingRecords lists the parts of logs that this node does not have.
func (n *Server) missingRecords(view *fsm.View) (out []admin.MissingRecords) {
	for _, member := range view.Nodes() {
		if member.ID == n.cluster.ID() || !n.logCopies.Lags(member.ID) {
			continue
		}
		r := admin.MissingRecords{NodeID: member.ID, Name: member.Name}
		if at, ok := n.logCopies.Heard(member.ID); ok && n.logCopies.Heads()[member.ID].Seq > 0 { // else the copy may have been deleted
			r.From = new(at.UTC().Truncate(time.Second))
		}
		out = append(out, r)
	}
	out = append(out, n.unfetchedLogs()...)
	for _, lost := range n.auditLog.Missing() {
		if lost.Consumer == "" {
			n.index.Suspect(n.cluster.ID(), lost.Last)
		}
	}
	for _, h := range n.index.Gaps(n.searchableLogs()) {
		r := admin.MissingRecords{NodeID: h.Node, Name: h.Name, Records: h.Records, To: new(time.Unix(h.To, 0).UTC())}
		if h.From != 0 {
			r.From = new(time.Unix(h.From, 0).UTC())
		}
		out = append(out, r)
	}
	return out
}

// unfetchedLogs lists the logs of former members that this node is still copying from the others.
func (n *Server) unfetchedLogs() (out []admin.MissingRecords) {
	for _, id := range n.logCopies.Unfetched() {
		out = append(out, admin.MissingRecords{NodeID: id})
	}
	return out
}
