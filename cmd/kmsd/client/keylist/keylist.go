// Package keylist reads the key inventory across its pages and batches, and returns it as one list.
//
// Trust: the server chooses the keys and the counts. The package checks again only the filters that a node of f8cddcc2
// lacks.
package keylist

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

type (
	request  = admin.ListKeyInventoryRequest
	response = admin.ListKeyInventoryResponse
)

// A Call is the method Do of a client.
type Call func(context.Context, admin.Op[request, response], *request) (*response, error)

// ReadTags is the action that the filters for owners need. Keys on which it is denied are counted in Unreadable.
const ReadTags = "kms:ListResourceTags"

// maxSortedByServer is the highest limit for which the server sorts. It examines a whole batch for each sorted page.
const maxSortedByServer = 10 * admin.MaxInventoryLimit

// List returns the first keys that match a request, in its order, or all of them if limit is 0. NextMarker is set if
// the limit has ended the list. The counts cover all keys unless Partial is set, which can happen only with a limit
// and without Sort.
func List(ctx context.Context, call Call, in request, limit int) (*response, error) {
	l := newLister(in, limit)
	err := l.read(ctx, call)
	if adminclient.IsUnknownMember(err) && (in.AliasPrefix != nil || in.UnfinishedFor != nil || hasOwners(&in)) {
		l = newLister(in, 0)
		l.askOlderNode()
		err = l.read(ctx, call)
	}
	if err != nil {
		return nil, err
	}
	all := l.all
	sortKeys(all, &in)
	if limit > 0 && len(all.Keys) > limit {
		all.Keys = all.Keys[:limit]
		all.NextMarker = cmp.Or(all.NextMarker, "more") // no marker leads on from keys that the client has cut off
	}
	return all, nil
}

func hasOwners(in *request) bool { return in.OwnedBy != nil || len(in.NotOwnedBy) > 0 }

// A lister joins the pages of one list.
type lister struct {
	wanted, sent request
	// perBatch is the number of keys after which the rest of a batch is skipped, or 0.
	perBatch int
	all      *response
}

func newLister(in request, limit int) *lister {
	l := &lister{wanted: in, sent: in, perBatch: limit, all: &response{Keys: []admin.InventoryKey{}, Unreadable: map[string]int{}}}
	if in.Sort != nil && (limit == 0 || limit > maxSortedByServer) {
		l.sent.Sort, l.sent.Descending, l.perBatch = nil, nil, 0
	}
	return l
}

// askOlderNode leaves out the filters that f8cddcc2 refuses.
func (l *lister) askOlderNode() {
	l.sent.Search = cmp.Or(l.sent.Search, l.sent.AliasPrefix)
	if alias := l.sent.UnfinishedFor; alias != nil {
		l.sent.Search = new(fmt.Sprintf("%.256s", awstypes.UnfinishedPrefix+*alias))
	}
	l.sent.AliasPrefix, l.sent.UnfinishedFor, l.sent.OwnedBy, l.sent.NotOwnedBy = nil, nil, nil, nil
}

func (l *lister) read(ctx context.Context, call Call) error {
	arrived := 0 // keys of the current batch
	kept := 0    // keys that count toward perBatch
	for {
		l.sent.Limit = new(admin.MaxInventoryLimit)
		if kept < l.perBatch {
			*l.sent.Limit = min(*l.sent.Limit, l.perBatch-kept)
		}
		page, err := call(ctx, admin.ListKeyInventory, &l.sent)
		if err != nil {
			return err
		}
		l.addCounts(page, arrived == 0)
		arrived += len(page.Keys)
		kept += l.addKeys(page.Keys)

		next := page.NextMarker
		if l.sent.Sort == nil && l.perBatch > 0 && kept >= l.perBatch { // later keys have higher IDs
			l.all.NextMarker, l.all.Partial = next, page.Partial && next != ""
			return nil
		}
		canSkip := page.NextBatch != "" || !page.Partial // f8cddcc2 has no NextBatch
		if canSkip && l.perBatch > 0 && kept >= l.perBatch && next != page.NextBatch {
			l.all.NextMarker, next = next, page.NextBatch
		}
		if next == "" {
			return nil
		}
		if next == page.NextBatch || (!canSkip && arrived >= page.Total) {
			arrived = 0
			if l.sent.Sort != nil { // the next batch's keys may all come first
				kept = 0
			}
		}
		l.sent.Marker = &next
	}
}

// addCounts adds the counts of a batch, which all of its pages repeat.
func (l *lister) addCounts(page *response, beginsBatch bool) {
	all := l.all
	all.KeyCount = page.KeyCount
	if beginsBatch {
		all.Total += page.Total
		all.Examined += page.Examined
	}
	for action, n := range page.Unreadable {
		if beginsBatch || all.Unreadable[action] == 0 {
			all.Unreadable[action] += n
		}
	}
}

// addKeys keeps the keys that match, and returns their number.
func (l *lister) addKeys(keys []admin.InventoryKey) (kept int) {
	for i := range keys {
		if l.matches(&keys[i]) {
			l.all.Keys = append(l.all.Keys, keys[i])
			kept++
		}
	}
	l.all.Total -= len(keys) - kept
	return kept
}

// matches applies the filters that f8cddcc2 lacks. There, UnusedSince also matches unused keys that are newer.
func (l *lister) matches(k *admin.InventoryKey) bool {
	in := &l.wanted
	hasPrefix := func(alias string) bool { return strings.HasPrefix(alias, *in.AliasPrefix) }
	switch {
	case in.AliasPrefix != nil && !slices.ContainsFunc(k.Aliases, hasPrefix):
		return false
	case in.UnfinishedFor != nil && k.Description != awstypes.UnfinishedPrefix+*in.UnfinishedFor:
		return false
	case in.UnusedSince != nil && k.LastUsed.IsZero() && k.Created.Unix() >= *in.UnusedSince:
		return false
	case !hasOwners(in):
		return true
	case slices.Contains(k.Denied, ReadTags):
		l.all.Unreadable[ReadTags]++
		return false
	}
	values := ownership.Values(k.Tags, func(t admin.InventoryTag) (string, string) { return t.Key, t.Value })
	return ownership.Selects(values, *cmp.Or(in.OwnedBy, new("")), in.NotOwnedBy)
}
