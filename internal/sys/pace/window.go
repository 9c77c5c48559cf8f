// Package pace limits the writes that a node has in progress. A client that sends many large ones can make
// those of its own account wait or fail, while other accounts can still make one at a time (Window). A client that
// sends many of any size makes its own wait (Turns).
package pace

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// smallCall is the size up to which a call never waits, in bytes.
	smallCall = 8 << 10
	// minWindow takes half a second at 2 Mbit/s.
	minWindow = 128 << 10
	maxWindow = 4 << 20
	// fastCall is the duration up to which a call enlarges the window. A slower one halves it.
	fastCall = time.Second
)

// A Window limits the bytes of the large calls in progress. If all of them shared a slow link, all would
// time out. The zero value is ready to use, and safe for concurrent use.
type Window struct {
	mu      sync.Mutex
	used    int            // guarded by mu
	extra   int            // guarded by mu; the bytes allowed beyond minWindow
	waiting []*waiter      // guarded by mu; in order of arrival
	running map[string]int // guarded by mu; the calls in progress, by account
}

type accountKey struct{}

// WithAccount returns a context whose calls count toward an account.
func WithAccount(ctx context.Context, account string) context.Context {
	return context.WithValue(ctx, accountKey{}, account)
}

type waiter struct {
	account  string
	size     int
	admitted chan struct{}
}

// Enter waits for at most timeout until a call may start. If it returns true, the caller must call leave
// after the call. diskTime is how long disks may take for it, which fewer calls would not shorten.
func (w *Window) Enter(ctx context.Context, size int, diskTime, timeout time.Duration) (leave func(), ok bool) {
	if size <= smallCall {
		return func() {}, true
	}
	account, _ := ctx.Value(accountKey{}).(string)
	// A call counts for less on slow disks, because the link is idle while it waits for them.
	idle := min(diskTime, 2*fastCall)
	call := w.enqueue(account, size/int(1+idle/fastCall))
	select {
	case <-call.admitted:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	if w.withdraw(call) {
		return nil, false
	}
	began := time.Now()
	return func() { w.leave(call, time.Since(began)-diskTime) }, true
}

func (w *Window) enqueue(account string, size int) *waiter {
	w.mu.Lock()
	defer w.mu.Unlock()
	call := &waiter{account, size, make(chan struct{})}
	w.waiting = append(w.waiting, call)
	w.admit()
	return call
}

// withdraw removes a call from the queue. It returns false if the call has been admitted.
func (w *Window) withdraw(call *waiter) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.Index(w.waiting, call)
	if i < 0 {
		return false
	}
	w.waiting = slices.Delete(w.waiting, i, i+1)
	w.admit()
	return true
}

func (w *Window) leave(call *waiter, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used -= call.size
	w.running[call.account]--
	if w.running[call.account] == 0 {
		delete(w.running, call.account)
	}
	switch {
	case took > fastCall:
		w.extra /= 2
	case len(w.waiting) > 0:
		w.extra = min(w.extra+call.size, maxWindow-minWindow)
	case w.used == 0: // the link may be slower at the next burst
		w.extra = 0
	}
	w.admit()
}

// admit starts the calls that fit, in order. One call of each account always does, because another account's
// calls may be waiting for its key store. The caller must hold w.mu.
func (w *Window) admit() {
	if w.running == nil {
		w.running = map[string]int{}
	}
	var left []*waiter
	for _, call := range w.waiting {
		fits := len(left) == 0 && w.used+call.size <= minWindow+w.extra
		if !fits && w.running[call.account] > 0 {
			left = append(left, call)
			continue
		}
		w.used += call.size
		w.running[call.account]++
		close(call.admitted)
	}
	w.waiting = left
}
