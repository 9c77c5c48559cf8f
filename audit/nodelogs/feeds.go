package nodelogs

import (
	"slices"
	"sync"

	"github.com/kmsd/kmsd/audit/store"
)

const (
	// maxFeeds bounds the readers that stay open between requests, and so the memory that members
	// cost. A closed reader is reopened on demand.
	maxFeeds = 16
	// maxBatches is how many recent responses are cached. The members request the same lines at
	// about the same time, so those are read and compressed only once.
	maxBatches = 32
)

// feeds caches open feeds and recent batches for later requests, newest last.
type feeds struct {
	mu      sync.Mutex
	all     []*feed  // guarded by mu
	batches []*batch // guarded by mu
}

// A batch is the response to a request, which may still be pending.
type batch struct {
	log    string
	after  store.Mark
	since  int64         // set only if after is the zero mark
	done   chan struct{} // closed when the response is ready
	answer []byte
	err    error
}

// batch returns the batch for a request, and whether the caller must fill it and call finish.
func (f *feeds) batch(q *request) (b *batch, isNew bool) {
	b = &batch{log: q.Log, after: q.mark(), done: make(chan struct{})}
	if q.After == 0 {
		b.since = q.Since
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.batches {
		if x.log == b.log && x.after == b.after && x.since == b.since {
			return x, false
		}
	}
	f.batches = append(f.batches, b)
	if len(f.batches) > maxBatches {
		f.batches = slices.Delete(f.batches, 0, 1)
	}
	return b, true
}

// nextStart returns the nearest line beyond a request's after which a cached batch starts, or 0. A
// response that ends there lets its requester share all later batches with the other members.
func (f *feeds) nextStart(q *request) (seq uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.batches {
		if x.log == q.Log && x.after.Seq > q.After && (seq == 0 || x.after.Seq < seq) {
			seq = x.after.Seq
		}
	}
	return seq
}

// finish publishes a batch to its waiters. An empty response is not cached for later requests.
func (f *feeds) finish(b *batch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(b.answer) == 0 {
		f.batches = slices.DeleteFunc(f.batches, func(x *batch) bool { return x == b })
	}
	close(b.done)
}

// take removes and returns the feed positioned at the given line, or nil. The caller then owns it.
func (f *feeds) take(log string, at store.Mark) *feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.all, func(x *feed) bool { return x.log == log && x.at == at })
	if i < 0 {
		return nil
	}
	found := f.all[i]
	f.all = slices.Delete(f.all, i, i+1)
	return found
}

// put caches a feed for the next request.
func (f *feeds) put(next *feed) {
	if next.at.Seq == 0 { // its position is unknown
		_ = next.reader.Close() // nothing was written
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = append(f.all, next)
	if len(f.all) > maxFeeds {
		_ = f.all[0].reader.Close() // nothing was written
		f.all = slices.Delete(f.all, 0, 1)
	}
}

func (f *feeds) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.all {
		_ = x.reader.Close()
	}
	f.all = nil
}
