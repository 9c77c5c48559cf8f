package crypto

import (
	"container/list"
	"errors"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

const maxCacheShards = 64

// MaterialKey names one version of one key's material in a MaterialCache. With
// the record's ModIndex in it, a record that was replaced is never answered from
// the cache.
type MaterialKey struct {
	KeyID, MaterialID string
	ModIndex          uint64
	// Public selects the public key, which is opened without unsealing the secret.
	Public bool
}

// MaterialCache is an LRU cache of unsealed key material, so that a hot key is not unwrapped for
// every request. It holds a *Material, *PrivateKey, *MACKey or *PublicKey, depending on the key
// spec, and weighs each by its memory use. The cache is not a source of truth: consult it only
// after reading the key's record from the state that the request may see.
//
// Symmetric encryption keys have a cache of their own. There can be a million, and each opens in
// microseconds, so a sweep over them must not evict the keys that are slow to open.
//
// Material is wiped once it has left the cache and its last Handle is released, never earlier. The
// cache is safe for concurrent use. Keys are spread over shards, each with its own lock, which is
// never held while material is being opened.
type MaterialCache struct {
	seed              maphash.Seed
	symmetric, others []cacheShard
}

type cacheShard struct {
	mu       sync.Mutex
	capacity int
	used     int                           // the weight of all entries
	entries  map[MaterialKey]*list.Element // of *cacheEntry
	recent   list.List                     // most recently used first
}

// A cacheEntry is referenced once by the shard that holds it and once by each
// unreleased Handle.
type cacheEntry struct {
	key    MaterialKey
	weight int // guarded by the shard's mu
	refs   atomic.Int64
	ready  chan struct{} // closed when opened or err is set
	// Written before ready is closed, read after:
	opened any
	err    error
}

// NewMaterialCache returns an empty cache for a number of symmetric encryption keys, which take 740
// bytes each, and a total weight of other keys (cacheweight.go). Both must be at least 1. A shard
// always has space for one entry, however large.
func NewMaterialCache(symmetric, others int) *MaterialCache {
	return &MaterialCache{seed: maphash.MakeSeed(), symmetric: newCacheShards(symmetric), others: newCacheShards(others)}
}

func newCacheShards(capacity int) []cacheShard {
	if capacity < 1 {
		panic("kmsd: a material cache holds at least one material")
	}
	shards := make([]cacheShard, min(capacity, maxCacheShards))
	for i := range shards {
		shards[i].capacity = capacity / len(shards)
		shards[i].entries = make(map[MaterialKey]*list.Element)
	}
	return shards
}

// Handle keeps cached material from being wiped. Each call of Cached returns a new Handle, which
// must be released when the request is done with the material. Until then the material stays in
// memory. Release is idempotent.
type Handle[T comparable] struct {
	entry    *cacheEntry
	released atomic.Bool
}

// Opened returns the opened material, valid until Release.
func (h *Handle[T]) Opened() T {
	if h.released.Load() {
		panic("kmsd: key material is used after its handle was released")
	}
	return h.entry.opened.(T)
}

// Release drops the reference to the material. It may be called from any goroutine.
func (h *Handle[T]) Release() {
	if h.released.CompareAndSwap(false, true) {
		h.entry.drop()
	}
}

// Cached returns a handle to the material for key, calling open on a cache miss. Concurrent calls
// for one key share a single call of open and its result. Errors are not cached. The cache owns the
// material that open returns, and wipes it if it has a Wipe method. All calls for one key must use
// the same type. Material that has been found damaged is opened again.
func Cached[T comparable](c *MaterialCache, key MaterialKey, open func() (T, error)) (*Handle[T], error) {
	shards := c.others
	if _, symmetric := any((*T)(nil)).(**Material); symmetric {
		shards = c.symmetric
	}
	s := c.shard(shards, key.KeyID)
	e, found := s.acquire(key)
	if found {
		<-e.ready
	} else {
		fill(s, e, open)
	}
	if e.err != nil {
		e.drop()
		return nil, e.err
	}
	if m, ok := e.opened.(interface{ isDamaged() bool }); found && ok && m.isDamaged() {
		s.forget(e)
		e.drop()
		return Cached(c, key, open)
	}
	return &Handle[T]{entry: e}, nil
}

// Purge removes all material of a key. Material that no request holds is wiped immediately.
func (c *MaterialCache) Purge(keyID string) {
	ofKey := func(k MaterialKey) bool { return k.KeyID == keyID }
	c.shard(c.symmetric, keyID).purge(ofKey)
	c.shard(c.others, keyID).purge(ofKey)
}

// PurgeAll is Purge for every key.
func (c *MaterialCache) PurgeAll() {
	for s := range c.eachShard {
		s.purge(func(MaterialKey) bool { return true })
	}
}

func (s *cacheShard) purge(which func(MaterialKey) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, element := range s.entries {
		if which(key) {
			s.remove(element)
		}
	}
}

// Len returns how many materials the cache holds. Material that left it but is
// still in use does not count.
func (c *MaterialCache) Len() int {
	n := 0
	for s := range c.eachShard {
		s.mu.Lock()
		n += len(s.entries)
		s.mu.Unlock()
	}
	return n
}

func (c *MaterialCache) shard(shards []cacheShard, keyID string) *cacheShard {
	return &shards[maphash.String(c.seed, keyID)%uint64(len(shards))]
}

func (c *MaterialCache) eachShard(yield func(*cacheShard) bool) {
	for _, shards := range [...][]cacheShard{c.symmetric, c.others} {
		for i := range shards {
			if !yield(&shards[i]) {
				return
			}
		}
	}
}

// acquire returns the entry for key, with a reference for the caller. On a miss it creates an
// entry, which the caller must fill.
func (s *cacheShard) acquire(key MaterialKey) (e *cacheEntry, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if element, ok := s.entries[key]; ok {
		s.recent.MoveToFront(element)
		e = element.Value.(*cacheEntry)
		e.refs.Add(1) // the shard's own reference is still there: refs ≥ 1
		return e, true
	}
	e = &cacheEntry{key: key, weight: 1, ready: make(chan struct{})}
	e.refs.Store(2)
	s.entries[key] = s.recent.PushFront(e)
	s.used++
	s.shrink()
	return e, false
}

// shrink evicts until the shard's entries fit. The caller holds s.mu.
func (s *cacheShard) shrink() {
	for s.used > s.capacity && s.recent.Len() > 1 {
		s.remove(s.recent.Back())
	}
}

// weigh gives an entry its weight, once it is known.
func (s *cacheShard) weigh(e *cacheEntry, weight int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if element, ok := s.entries[e.key]; ok && element.Value.(*cacheEntry) == e {
		s.used += weight - e.weight
		e.weight = weight
		s.shrink()
	}
}

var errNoMaterial = errors.New("kmsd: opening key material returned nothing")

// fill calls open and publishes the result. It wakes the waiting callers even if open panics.
func fill[T comparable](s *cacheShard, e *cacheEntry, open func() (T, error)) {
	defer func() {
		if e.opened == nil && e.err == nil {
			e.err = errNoMaterial
		}
		if e.err != nil {
			s.forget(e)
		}
		close(e.ready)
	}()
	var none T
	opened, err := open()
	if opened != none {
		e.opened = opened
	}
	e.err = err
	if heavy, ok := e.opened.(interface{ weight() int }); ok && err == nil {
		s.weigh(e, heavy.weight())
	}
}

// forget removes e unless it has been removed, or replaced, meanwhile.
func (s *cacheShard) forget(e *cacheEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if element, ok := s.entries[e.key]; ok && element.Value.(*cacheEntry) == e {
		s.remove(element)
	}
}

// remove takes an entry out of the shard. The caller holds s.mu.
func (s *cacheShard) remove(element *list.Element) {
	e := s.recent.Remove(element).(*cacheEntry)
	delete(s.entries, e.key)
	s.used -= e.weight
	e.drop()
}

// drop releases one reference, and wipes the material if it was the last. No new reference can
// appear after that, because references are taken only while the shard holds its own.
func (e *cacheEntry) drop() {
	if e.refs.Add(-1) != 0 {
		return
	}
	if secret, ok := e.opened.(interface{ Wipe() }); ok {
		secret.Wipe()
	}
}
