package secretsapi

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

const (
	// maxPageCost limits the work of one call, in the units of filters.cost. It allows about 10,000
	// typical secrets. A page that reaches it ends early, and can be empty.
	maxPageCost = 50_000
	// maxSorted limits the secrets that a call finds by their names and then sorts.
	maxSorted = 1000
)

var orders = map[string]fsm.SecretOrder{
	"name": fsm.SecretsByName, "last-changed-date": fsm.SecretsByChanged, "last-accessed-date": fsm.SecretsByAccessed,
}

var listSecretsOp = operation("ListSecrets", ownQuota, service.Op[wire.ListSecretsRequest, wire.ListSecretsResponse]{
	Check: func(in *wire.ListSecretsRequest) error { return checkFilters(in.Filters) },
	Params: func(in *wire.ListSecretsRequest, p *audit.Params) {
		p.OptBool("includePlannedDeletion", in.IncludePlannedDeletion)
		pageParams(in.MaxResults, in.NextToken, p)
		filterParams(in.Filters, p)
		p.OptString("sortOrder", optional(in.SortOrder))
		p.OptString("sortBy", optional(in.SortBy))
	},
	Read: listSecrets,
})

func listSecrets(_ context.Context, r *service.Request, in *wire.ListSecretsRequest) (*wire.ListSecretsResponse, error) {
	q := query{
		account: r.Principal.Account, region: r.Region, filters: in.Filters,
		order: orders[in.SortBy], descending: in.SortOrder == "desc", deleted: value(in.IncludePlannedDeletion),
	}
	out := &wire.ListSecretsResponse{SecretList: []wire.SecretListEntry{}}
	var budget service.PageLimit
	var err error
	out.NextToken, err = q.page(r.View, in.NextToken, cmp.Or(value(in.MaxResults), maxPage), func(s *fsm.Secret) bool {
		entry := listEntry(r, s)
		fits := budget.Take(entry)
		if fits {
			out.SecretList = append(out.SecretList, entry)
		}
		return fits
	})
	return out, err
}

// A query selects and orders the secrets of an account in a Region.
type query struct {
	account, region     string
	filters             []wire.Filter
	order               fsm.SecretOrder
	descending, deleted bool
}

// page passes up to limit matching secrets to take, and returns the token for the rest. The page also
// ends if take returns false, and the next one then starts with that secret.
func (q query) page(view *fsm.View, token *string, limit int, take func(*fsm.Secret) bool) (*string, error) {
	pages := pagetoken.For(q.account, q.region, q.filters, q.order, q.descending, q.deleted)
	filters := compileFilters(q.filters)
	from, err := pageStart(pages, token)
	if err != nil {
		return nil, err
	}
	cost := 0
	for position, s := range q.candidates(view, filters, from) {
		if cost >= maxPageCost {
			return pages.Token(position), nil
		}
		cost += filters.cost(s)
		if s.Deleted != 0 && !q.deleted || !filters.match(s) {
			continue
		}
		if limit == 0 || !take(s) {
			return pages.Token(position), nil
		}
		limit--
	}
	return nil, nil
}

// candidates yields the secrets that can match, in order and from a position on. If a name filter
// leaves only a few, the others are not visited.
func (q query) candidates(view *fsm.View, filters filters, from string) iter.Seq2[string, *fsm.Secret] {
	named, ok := q.named(view, filters.namePrefixes())
	if !ok {
		return view.Secrets(q.account, q.region, q.order, from, q.descending)
	}
	positions := slices.Sorted(maps.Keys(named))
	if q.descending {
		slices.Reverse(positions)
	}
	return func(yield func(string, *fsm.Secret) bool) {
		for _, position := range positions {
			reached := from == "" || position == from || (position < from) == q.descending
			if reached && !yield(position, named[position]) {
				return
			}
		}
	}
}

// named returns the secrets whose names have one of the prefixes, by their positions. ok is false if
// there is no prefix, or if there are too many such secrets.
func (q query) named(view *fsm.View, prefixes []string) (found map[string]*fsm.Secret, ok bool) {
	found = map[string]*fsm.Secret{}
	for _, prefix := range prefixes {
		for name, s := range view.Secrets(q.account, q.region, fsm.SecretsByName, prefix, false) {
			if !strings.HasPrefix(name, prefix) {
				break
			}
			if len(found) == maxSorted {
				return nil, false
			}
			found[view.SecretPosition(s, q.order)] = s
		}
	}
	return found, len(prefixes) > 0
}
