package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	defaultLimit = 50
	// afterAllIDs begins the empty batch that follows the last one.
	afterAllIDs = "~"
)

func listKeys(ctx context.Context, r *service.Request, in *admin.ListKeyInventoryRequest) (*admin.ListKeyInventoryResponse, error) {
	if err := checkList(r, "kms:ListKeys"); err != nil {
		return nil, err
	}
	binding := bindingOf(r, *in)
	at, err := ParseMarker(in.Marker, binding)
	if err != nil {
		return nil, err
	}
	b := newBatch(r, in, at)
	if len(in.Keys) > 0 {
		b.find(in.Keys...)
	} else if id, ok := namedKey(r, in.Search); ok {
		b.filters = b.filters[1:] // the search
		b.find(id)
	} else if ids, ok := unfinishedKeys(r, in.UnfinishedFor); ok {
		b.find(ids...)
	} else if err := b.scan(ctx, in); err != nil {
		return nil, err
	}
	if in.UnfinishedFor != nil { // a count would reveal the description of a key that the caller may not describe
		b.Unreadable = [sourceCount]int{}
	}
	out := b.summary()
	if next := b.fill(out); next != nil {
		out.NextMarker = next.Marker(binding)
		if out.Partial {
			out.NextBatch = (&Cursor{from: cmp.Or(b.to, afterAllIDs)}).Marker(binding)
		}
	}
	return out, b.keys.err
}

// checkList refuses the callers that the admin API accepts, but the service of a list action would not.
func checkList(r *service.Request, action string) error {
	if !r.View.Serves(r.Region) {
		return invalid("This cluster does not serve the Region " + r.Region + ".")
	}
	serviceName, operation, _ := strings.Cut(action, ":")
	allowed, err := r.Permission(serviceName, operation).InRegion(r.Region)
	if err != nil || allowed {
		return err
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "User: " + r.Principal.ARN + " is not authorized to perform: " + action}
}

func invalid(message string) error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: message}
}

// summary returns the response without its keys.
func (b *batch) summary() *admin.ListKeyInventoryResponse {
	r := b.keys.r
	out := &admin.ListKeyInventoryResponse{
		Keys: []admin.InventoryKey{}, Total: b.Matches, KeyCount: r.View.CountKeys(r.Principal.Account, r.Region),
		Examined: b.Examined, Partial: b.from != "" || b.to != "", Unreadable: map[string]int{},
	}
	for s, n := range b.Unreadable {
		if n > 0 {
			out.Unreadable[source(s).action()] = n
		}
	}
	return out
}

// fill adds the page's keys. It returns where the next page begins, or nil after the last one.
func (b *batch) fill(out *admin.ListKeyInventoryResponse) *Cursor {
	var size service.PageLimit
	b.keys.work = 0
	positions := b.first()
	ids := make([]string, len(positions))
	for i, at := range positions {
		ids[i] = at.id
	}
	out.Keys = slices.Grow(out.Keys, len(ids))
	for i := range b.keys.visit(ids) {
		if i == b.size-1 || b.keys.work > pageWork || !addRow(out, &size, b.keys.row()) {
			last := positions[i-1]
			if b.inIDOrder {
				last = last.with(b.counts)
			}
			return &Cursor{from: b.from, to: b.to, last: last}
		}
	}
	if b.to != "" {
		return &Cursor{from: b.to}
	}
	return nil
}

// addRow adds a key to the page if it fits. The first one always does.
func addRow(out *admin.ListKeyInventoryResponse, size *service.PageLimit, row admin.InventoryKey) bool {
	fits := size.Take(row)
	if fits {
		out.Keys = append(out.Keys, row)
	}
	return fits
}

// row reads all columns of the current key.
func (k *reader) row() admin.InventoryKey {
	aliases, _ := k.aliases()
	m, _ := k.metadata()
	used, operation, _ := k.lastUse()
	rotation, _ := k.nextRotation()
	rotated, _ := k.lastRotation()
	row := admin.InventoryKey{
		KeyID: k.id, KeyARN: awstypes.KeyARN(k.r.Region, k.r.Principal.Account, k.id), Aliases: slices.Clone(aliases),
		Description: m.description, State: m.state, KeySpec: m.spec, KeyUsage: m.usage, Origin: m.origin, KeyManager: m.manager,
		MultiRegion: m.multiRegion, Created: timeOf(m.created), DeletionDate: timeOf(m.deletion), ValidTo: timeOf(m.validTo),
		LastUsed: timeOf(used), LastOperation: operation, RotationEnabled: rotation != 0, NextRotation: timeOf(rotation),
		LastRotation: timeOf(rotated), Tags: k.sortedTags(),
	}
	if rotation != 0 {
		row.RotationPeriod = int(k.r.View.Primary(&k.key).RotationPeriod)
	}
	for s, denied := range k.denied {
		if denied {
			row.Denied = append(row.Denied, source(s).action())
		}
	}
	return row
}

func (k *reader) sortedTags() (sorted []admin.InventoryTag) {
	tags, _ := k.tags()
	for _, tag := range tags {
		sorted = append(sorted, admin.InventoryTag{Key: tag.Key, Value: tag.Value})
	}
	slices.SortFunc(sorted, func(a, b admin.InventoryTag) int { return cmp.Compare(a.Key, b.Key) })
	return sorted
}

// timeOf converts milliseconds since 1970, where 0 means no time.
func timeOf(milliseconds int64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(milliseconds).UTC()
}
