package pace

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// A caller's limit starts at firstLimit. It never falls below minLimit, or below one in maxBacklog of
	// the caller's writes.
	firstLimit = 128
	minLimit   = 32
	maxBacklog = 16
	// queueDelay is how long one caller's writes may queue in the cluster, ahead of those of other callers.
	queueDelay = 50 * time.Millisecond
	// quietWrites is the number of writes up to which a node is quiet, and so sees the cluster's own latency.
	quietWrites = 16
)

// Turns keeps a caller's flood of writes waiting on the node that has received it. The queues that follow
// (the connections to the leader, Raft, the state machine and the CPUs) serve in order of arrival, so
// other callers are served soon only if those queues are short before they arrive.
//
// Each caller has its own limit of running writes, so a write never waits here for another caller's. The
// limit grows while writes are fast and shrinks while they are slow. A fixed one would either leave slow
// links and disks idle, or let a flood that is sent to all nodes fill the queues.
//
// The zero value is ready to use, and safe for concurrent use.
type Turns struct {
	mu      sync.Mutex
	callers map[string]*callerQueue // guarded by mu
	writes  int                     // guarded by mu; of all callers, running or waiting
	latency time.Duration           // guarded by mu; of a write that meets no queue
}

// A callerQueue exists while its caller has a running or waiting write.
type callerQueue struct {
	limit   float64
	running int
	waiting []chan struct{} // in order of arrival; each is closed when its write may run
}

type callerKey struct{}

// WithCaller returns a context whose writes take turns with those of other callers. Other writes never wait in Turns.
func WithCaller(ctx context.Context, caller string) context.Context {
	return context.WithValue(ctx, callerKey{}, caller)
}

// Enter waits for a write's turn, and reports whether it had to. It refuses nothing: after timeout, or when
// ctx is done, the write runs without its turn. The caller must call leave after the write, and say whether
// it was committed. diskTime is how long disks may take for it, which fewer writes would not shorten.
func (t *Turns) Enter(ctx context.Context, diskTime, timeout time.Duration) (leave func(committed bool), waited bool) {
	caller, ok := ctx.Value(callerKey{}).(string)
	if !ok {
		return func(bool) {}, false
	}
	q, turn, wasQuiet := t.join(caller)
	if turn != nil {
		select {
		case <-turn:
		case <-ctx.Done():
			t.skip(q, turn)
		case <-time.After(timeout):
			t.skip(q, turn)
		}
	}
	began := time.Now()
	return func(committed bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		took := time.Since(began)
		if committed {
			t.noteLatency(took, wasQuiet && t.writes <= quietWrites)
		}
		// Even with short queues, a write waits for the batch before its own.
		q.finish(took, max(2*t.latency, diskTime)+queueDelay)
		t.writes--
		if q.running == 0 {
			delete(t.callers, caller)
		}
	}, turn != nil
}

// join adds a write to its caller's queue. turn is nil if the write may run at once.
func (t *Turns) join(caller string) (q *callerQueue, turn chan struct{}, isQuiet bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.callers == nil {
		t.callers = map[string]*callerQueue{}
	}
	if t.callers[caller] == nil {
		t.callers[caller] = &callerQueue{limit: firstLimit}
	}
	q = t.callers[caller]
	t.writes++
	if len(q.waiting) == 0 && q.running < int(q.limit) {
		q.running++
	} else {
		turn = make(chan struct{})
		q.waiting = append(q.waiting, turn)
	}
	return q, turn, t.writes <= quietWrites
}

// skip lets a write run without its turn, unless it has just got it.
func (t *Turns) skip(q *callerQueue, turn chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(q.waiting, turn); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
		q.running++
	}
}

// noteLatency lowers the estimate at once, but raises it only gradually and on a quiet node. Otherwise a
// flood's own queue would pass for a slow link. The caller must hold t.mu.
func (t *Turns) noteLatency(took time.Duration, isQuiet bool) {
	switch {
	case t.latency == 0 || took < t.latency:
		t.latency = took
	case isQuiet:
		t.latency += (took - t.latency) / 8
	}
}

// finish ends a write, moves the limit toward the one at which writes take the target time, and starts the
// writes that fit.
func (q *callerQueue) finish(took, target time.Duration) {
	step := max(1-float64(took)/float64(target), -1) / 2
	if step < 0 || len(q.waiting) > 0 {
		q.limit += step
	}
	q.limit = max(q.limit, minLimit, float64(q.running+len(q.waiting))/maxBacklog)
	q.running--
	for len(q.waiting) > 0 && q.running < int(q.limit) {
		close(q.waiting[0])
		q.waiting = q.waiting[1:]
		q.running++
	}
}
