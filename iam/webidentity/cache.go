package webidentity

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// maxIssuers limits the entries in a cache.
	maxIssuers = 1024
	// maxPerAccount limits the entries of one account. An account can have 100 providers, and each
	// change of their thumbprints leaves an entry behind.
	maxPerAccount = 128
)

// An issuerCache holds a value for each issuer. Only one goroutine at a time renews an entry, and
// attempts are at least pause apart.
type issuerCache[T any] struct {
	pause time.Duration
	now   func() time.Time

	mu      sync.Mutex
	entries map[issuer]*entry[T] // guarded by mu
}

// entry is the cached state of an issuer. Its fields are guarded by the cache's mutex. A copy
// belongs to its holder.
type entry[T any] struct {
	known T     // from the last successful attempt; the zero value until then
	err   error // of the last attempt
	tried time.Time
	// renewal is closed when the attempt in progress finishes. It is nil if there is none.
	renewal chan struct{}
}

func newIssuerCache[T any](pause time.Duration, now func() time.Time) *issuerCache[T] {
	return &issuerCache[T]{pause: pause, now: now, entries: map[issuer]*entry[T]{}}
}

// peek returns a copy of the entry, and whether renew would make an attempt.
func (b *issuerCache[T]) peek(of issuer) (e entry[T], due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if found := b.entries[of]; found != nil {
		e = *found
	}
	return e, e.renewal == nil && b.due(&e)
}

func (b *issuerCache[T]) due(e *entry[T]) bool {
	since := b.now().Sub(e.tried)
	return since >= b.pause || since < 0 // a clock that jumped backward must not block renewal
}

// renew returns the entry after a renewal attempt: a new one, the one in progress, or the last one
// if the pause has not elapsed. It fails only with ctx's error. The attempt continues if ctx is
// canceled, because other callers may be waiting for it.
func (b *issuerCache[T]) renew(ctx context.Context, of issuer, get func(context.Context) (T, error)) (entry[T], error) {
	b.mu.Lock()
	e := b.entries[of]
	if e == nil {
		e = b.add(of)
	}
	if underway := e.renewal; underway != nil {
		b.mu.Unlock()
		select {
		case <-underway:
		case <-ctx.Done():
			return entry[T]{}, ctx.Err()
		}
		b.mu.Lock()
	} else if b.due(e) {
		e.renewal = make(chan struct{})
		b.mu.Unlock()
		known, err := callRecovering(context.WithoutCancel(ctx), get)
		b.mu.Lock()
		close(e.renewal)
		e.tried, e.renewal, e.err = b.now(), nil, err
		if err == nil {
			e.known = known
		}
	}
	defer b.mu.Unlock()
	return *e, nil
}

// callRecovering turns a panic into an error. A provider's response must not crash the node, and
// waiting callers must be woken.
func callRecovering[T any](ctx context.Context, get func(context.Context) (T, error)) (known T, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return get(ctx)
}

// add makes an entry. The caller holds mu.
func (b *issuerCache[T]) add(of issuer) *entry[T] {
	for {
		victim, ok := b.victim(of.Account)
		if !ok {
			break
		}
		delete(b.entries, victim)
	}
	e := new(entry[T])
	b.entries[of] = e
	return e
}

// victim returns the entry to evict before an account gets another, or false if no eviction is
// needed. An account at its limit loses one of its own entries. Otherwise the account with the most
// entries loses one, so that no account can push out a smaller one. Among the candidates, the least
// recently renewed is chosen. The caller holds mu.
func (b *issuerCache[T]) victim(account string) (victim issuer, ok bool) {
	counts := map[string]int{account: 1}
	for of := range b.entries {
		counts[of.Account]++
	}
	own := counts[account] > maxPerAccount
	if !own && len(b.entries) < maxIssuers {
		return victim, false
	}
	for of, e := range b.entries {
		if e.renewal != nil || own && of.Account != account {
			continue
		}
		more := counts[of.Account] - counts[victim.Account]
		if !ok || more > 0 || more == 0 && e.tried.Before(b.entries[victim].tried) {
			victim, ok = of, true
		}
	}
	return victim, ok
}
