package service

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// heavyRetention is how long the result of a write's heavy work is kept, which is as long as the
// write can be retried.
const heavyRetention = writeTimeout

// heavyWorks holds the results of heavy work by request key. A write is decided again after a
// conflict, and when the forwarding node resends it. It then needs the same result.
type heavyWorks struct {
	mu    sync.Mutex
	works map[fsm.ReqKey]*heavyWork // guarded by mu
}

type heavyWork struct {
	done chan struct{} // closed when result and err are set
	// Written before done is closed, read after:
	result any
	err    error
}

// Heavy runs CPU-intensive work, such as generating an RSA key, in a separate pool, and releases
// the call's admission slot meanwhile. For a write the work runs once and all attempts share its
// result, so it must not depend on the View. Heavy returns the error of work, or
// ThrottlingException if it gets no slot.
func Heavy[T any](ctx context.Context, r *Request, work func() (T, error)) (T, error) {
	var none T
	pool := r.pool
	r.release()
	result, err := r.service.heavy(ctx, r.reqKey, func() (any, error) { return work() })
	if err != nil {
		return none, err
	}
	if err := r.returnTo(ctx, pool); err != nil {
		return none, err
	}
	return result.(T), nil
}

func (s *Service) heavy(ctx context.Context, key fsm.ReqKey, work func() (any, error)) (any, error) {
	if key == (fsm.ReqKey{}) {
		return s.pools.heavy.run(ctx, work) // a read, which is decided once
	}
	w, first := s.heavyWorks.join(key)
	if !first {
		select {
		case <-w.done:
			return w.result, w.err
		case <-ctx.Done():
			return nil, awstypes.ErrUnavailable
		}
	}
	defer s.heavyWorks.finish(key, w)
	w.result, w.err = s.pools.heavy.run(ctx, work)
	return w.result, w.err
}

// run runs work while holding a slot.
func (p *pool) run(ctx context.Context, work func() (any, error)) (any, error) {
	if err := p.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.release()
	return work()
}

var errUnfinished = errors.New("kmsd: a CPU-intensive operation did not finish")

// join returns the work for a request key. If first is true, the caller must run it.
func (h *heavyWorks) join(key fsm.ReqKey) (w *heavyWork, first bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if w, ok := h.works[key]; ok {
		return w, false
	}
	if h.works == nil {
		h.works = map[fsm.ReqKey]*heavyWork{}
	}
	w = &heavyWork{done: make(chan struct{}), err: errUnfinished} // err remains if work panics
	h.works[key] = w
	return w, true
}

// finish publishes the result. It is kept for heavyRetention unless it is an error.
func (h *heavyWorks) finish(key fsm.ReqKey, w *heavyWork) {
	if w.err != nil {
		h.forget(key)
	} else {
		time.AfterFunc(heavyRetention, func() { h.forget(key) })
	}
	close(w.done)
}

func (h *heavyWorks) forget(key fsm.ReqKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.works, key)
}
