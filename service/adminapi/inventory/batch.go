package inventory

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A batch is the range of keys that one call examines. Nothing is kept between calls, so that any
// node can serve the next page. Each page examines all of the keys again, unless it can resume.
type batch struct {
	Cursor
	keys    *reader
	filters []filter
	column  column
	// ranking has the keys of the page, and one more if there is a next page.
	ranking
	counts
	// inIDOrder is set if the keys are examined in the order in which they are listed.
	inIDOrder bool
	// resumes is set if the marker has the batch's counts, so that only this page's keys are needed.
	resumes bool
}

func newBatch(r *service.Request, in *admin.ListKeyInventoryRequest, at Cursor) *batch {
	sort := valueOr(in.Sort, "keyId")
	b := &batch{
		Cursor: at, keys: newReader(r), filters: filtersOf(r, in), column: columns[sort],
		size: valueOr(in.Limit, defaultLimit) + 1, descending: valueOr(in.Descending, false),
	}
	b.inIDOrder = sort == "keyId" && !b.descending
	if b.inIDOrder {
		b.counts, b.resumes = at.last.counts()
	}
	return b
}

var errGrown = &awstypes.Error{
	Code: awstypes.CodeInvalidMarker, Message: "The keys or their policies have changed too much since the previous page. Start again without a marker.",
}

// scan examines the batch's keys. For a batch's first page, it ends the batch when the work is
// spent.
func (b *batch) scan(ctx context.Context, in *admin.ListKeyInventoryRequest) error {
	previous := b.from
	if b.resumes {
		previous = b.last.id
	}
	blocks := b.keys.idsAfter(previous)
	if ids, ok := b.keys.candidates(in); ok {
		blocks = blocksAfter(ids, previous)
		defer b.countOthers()
	}
	for ids := range blocks {
		for i := range b.keys.visit(ids) {
			switch {
			case b.to != "" && ids[i] > b.to, b.resumes && len(b.kept) == b.size:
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

// countOthers corrects the counts after only the candidates were examined.
func (b *batch) countOthers() {
	if r := b.keys.r; b.from == "" && b.to == "" {
		b.Examined = r.View.CountKeys(r.Principal.Account, r.Region)
	}
}

// find examines only those keys of the caller's account that have one of some IDs or aliases.
func (b *batch) find(names ...string) {
	r := b.keys.r
	b.from, b.to = "", ""
	var ids []string
	for _, id := range names {
		if alias, ok := r.View.Alias(r.Principal.Account, r.Region, id); ok && b.keys.mayAliases {
			id = alias.KeyID
		}
		if key, ok := r.View.Key(r.Region, id); ok && key.Account == r.Principal.Account {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	for range b.keys.visit(slices.Compact(ids)) {
		b.examine()
	}
	b.Examined = r.View.CountKeys(r.Principal.Account, r.Region)
}

// namedKey returns the key ID if a search is for a whole ID, or for an ARN in the caller's account
// and Region.
func namedKey(r *service.Request, search *string) (id string, ok bool) {
	id = strings.TrimPrefix(strings.ToLower(valueOr(search, "")), awstypes.KeyARN(r.Region, r.Principal.Account, ""))
	return id, awstypes.ValidKeyID(id)
}

// examine ranks and counts the reader's current key.
func (b *batch) examine() {
	matches := b.keyMatches()
	if matches {
		if at := (position{b.column(b.keys), b.keys.id}); b.beginsBatch() || b.compare(at, b.last) > 0 {
			b.add(at)
		}
	}
	if !b.resumes {
		b.count(matches, b.keys.denied)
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
