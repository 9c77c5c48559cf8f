package deadline

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kmsd/kmsd/service"
)

const (
	// refusalRetention is how long a refused call is remembered.
	refusalRetention = day
	// maxShared limits the refusals that a node reports to the others.
	maxShared = 100
)

// A Refusal is the last refused call for a resource.
type Refusal struct {
	service.RefusedUse
	Time int64 `json:"time"`
}

// Refusals remembers refused calls in memory. It has one entry for each resource and deletion, however
// many calls there are. The zero value is ready for use, and safe for concurrent use.
type Refusals struct {
	// Count, if set, is called for each call that this node refuses.
	Count func(kind string)
	// Fetch, if set, passes the other nodes' Latest to add.
	Fetch func(ctx context.Context, add func(Refusal))

	last sync.Map // service.RefusedUse → *atomic.Int64
}

// Note is service.Config.Refused.
func (r *Refusals) Note(use service.RefusedUse, now int64) {
	r.entry(use).Store(now)
	if r.Count != nil {
		r.Count(use.Kind)
	}
}

func (r *Refusals) entry(use service.RefusedUse) *atomic.Int64 {
	entry, ok := r.last.Load(use)
	if !ok {
		entry, _ = r.last.LoadOrStore(use, new(atomic.Int64))
	}
	return entry.(*atomic.Int64)
}

// Lookup returns a Finder's LastRefused. It asks the other nodes at its first call, so a cluster in
// which nothing is being deleted sends no messages.
func (r *Refusals) Lookup(ctx context.Context, now int64) func(service.RefusedUse) int64 {
	merge := sync.OnceFunc(func() { r.merge(ctx, now) })
	return func(use service.RefusedUse) int64 {
		merge()
		if entry, ok := r.last.Load(use); ok {
			if at := entry.(*atomic.Int64).Load(); isRecent(at, now) {
				return at
			}
		}
		return 0
	}
}

// merge keeps the other nodes' refusals, so that they outlast the restart of a node.
func (r *Refusals) merge(ctx context.Context, now int64) {
	if r.Fetch == nil {
		return
	}
	r.Fetch(ctx, func(refusal Refusal) {
		if isRecent(refusal.Time, now) {
			entry := r.entry(refusal.RefusedUse)
			known := entry.Load()
			entry.CompareAndSwap(known, max(known, refusal.Time))
		}
	})
}

// Latest returns the most recent refusals.
func (r *Refusals) Latest() (latest []Refusal) {
	for use, entry := range r.last.Range {
		latest = append(latest, Refusal{use.(service.RefusedUse), entry.(*atomic.Int64).Load()})
	}
	slices.SortFunc(latest, func(a, b Refusal) int { return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.ARN, b.ARN)) })
	return latest[:min(len(latest), maxShared)]
}

// Prune frees the memory of old refusals.
func (r *Refusals) Prune(now int64) {
	for use, entry := range r.last.Range {
		at := entry.(*atomic.Int64).Load()
		isBeingAdded := at == 0
		if !isBeingAdded && !isRecent(at, now) {
			r.last.Delete(use)
		}
	}
}

// isRecent also rejects times far in the future, which come from a wrong clock.
func isRecent(at, now int64) bool { return now-refusalRetention < at && at < now+refusalRetention }
