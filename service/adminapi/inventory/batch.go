package inventory

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A batch is the range of keys that one call examines. Each of its pages examines all of them
// again, so nothing is kept between calls, and any node can serve the next page.
type batch struct {
	Cursor
	keys    *reader
	filters []filter
	column  column
	// ranking has the keys of the page, and one more if there is a next page.
	ranking
	examined, matches int
	unreadable        [sourceCount]int
}

func newBatch(r *service.Request, in *admin.ListKeyInventoryRequest, at Cursor) *batch {
	return &batch{
		Cursor: at, keys: newReader(r), filters: filtersOf(r, in), column: columns[valueOr(in.Sort, "keyId")],
		size: valueOr(in.Limit, defaultLimit) + 1, descending: valueOr(in.Descending, false),
	}
}

var errGrown = &awstypes.Error{
	Code: awstypes.CodeInvalidMarker, Message: "The keys or their policies have changed too much since the previous page. Start again without a marker.",
}

// scan examines the batch's keys. For a batch's first page, it ends the batch when the work is
// spent.
func (b *batch) scan(ctx context.Context) error {
	previous := b.from
	for ids := range b.keys.idsAfter(b.from) {
		for i := range b.keys.visit(ids) {
			switch {
			case b.to != "" && ids[i] > b.to:
				return nil
			case b.beginsBatch() && b.keys.work > batchWork:
				b.to = previous
				return nil
			case b.keys.work > repeatWork:
				return errGrown
			}
			b.examine()
			previous = ids[i]
		}
		if ctx.Err() != nil {
			return awstypes.ErrUnavailable
		}
	}
	b.to = ""
	return nil
}

// find examines only the key with an ID, if the caller's account has it.
func (b *batch) find(id string) {
	r := b.keys.r
	b.filters = b.filters[1:] // the search
	b.from, b.to = "", ""
	if key, ok := r.View.Key(r.Region, id); ok && key.Account == r.Principal.Account {
		for range b.keys.visit([]string{id}) {
			b.examine()
		}
	}
	b.examined = r.View.CountKeys(r.Principal.Account, r.Region)
}

// namedKey returns the key ID if a search is for a whole ID, or for an ARN in the caller's account
// and Region.
func namedKey(r *service.Request, search *string) (id string, ok bool) {
	id = strings.TrimPrefix(strings.ToLower(valueOr(search, "")), awstypes.KeyARN(r.Region, r.Principal.Account, ""))
	return id, awstypes.ValidKeyID(id)
}

// examine counts and ranks the reader's current key.
func (b *batch) examine() {
	b.examined++
	if b.keyMatches() {
		b.matches++
		if at := (position{b.column(b.keys), b.keys.id}); b.beginsBatch() || b.compare(at, b.last) > 0 {
			b.add(at)
		}
	}
	for s, denied := range b.keys.denied {
		if denied {
			b.unreadable[s]++
		}
	}
}

func (b *batch) keyMatches() bool {
	for _, matches := range b.filters {
		if !matches(b.keys) {
			return false
		}
	}
	return true
}
