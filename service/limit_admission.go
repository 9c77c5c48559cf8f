package service

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// pool is an admission pool. It limits how many calls of one kind run concurrently and how many
// wait in its queue. Its fast path is one atomic addition.
//
// Waiters are woken through a channel with a capacity of one. A call that releases its slot sends a
// token. A waiter that then gets a slot passes the token on, and a waiter that does not waits for
// the next token.
type pool struct {
	limit   int64 // concurrent calls
	queue   int64 // calls that may wait
	timeout time.Duration
	running atomic.Int64
	waiting atomic.Int64
	refused atomic.Int64
	wake    chan struct{}
	turns   *turns // nil unless accounts take turns
}

// pools are the admission pools of step 4 (see do). Each kind of work has its own pool, so that no
// kind can starve another.
type pools struct {
	// read is for calls that this node serves from its state, using at most symmetric cryptography.
	read *pool
	// rsa is for slow cryptography, mainly RSA, and for attestation documents. It gets half of the
	// CPUs, which leaves the other half for all other calls.
	rsa *pool
	// spare takes the slow cryptography for which rsa has no slot, while the other half is idle.
	spare *sparePool
	// heavy is for long computations within a call that was already admitted (Heavy). It gets a
	// quarter of the CPUs, so that it can run alongside a full rsa pool.
	heavy *pool
	// search is for disk-intensive calls (Traits.Searches). It also gets a quarter of the CPUs.
	// Accounts take turns in it, because a few calls can occupy it for seconds.
	search *pool
	// write is for calls that the leader decides and proposes. A call holds its slot until its
	// command is acknowledged.
	write *pool
	// identity is for unsigned calls, from authentication until the response. It gets only a
	// quarter of the CPUs, because anyone can send such calls.
	identity *pool
	// operator is for the calls by which the operator account and local operators manage
	// the cluster. These must work when the cluster is overloaded.
	operator *pool
}

// The pool sizes. With more concurrency, calls would only wait for the CPU or for the leader's
// disk.
const (
	readsPerCPU       = 64
	queuedReadsPerCPU = 1024
	queuedRSAPerCPU   = 128
	writes            = 2048
	queuedWrites      = 8192
	queuedHeavyPerCPU = 16
	operatorCalls     = 64
	queuedOperator    = 256
	queueTimeout      = time.Second
	// Heavy work takes seconds, so a longer wait is worthwhile. The timeout is shorter
	// than the cluster's timeout for one attempt of a write, so that a queued attempt still gets a
	// response.
	heavyQueueTimeout = 3 * time.Second
	// searchQueueTimeout outlasts the longest search, so that one call cannot make another account's
	// fail. That is a replay, which looks for callers for up to five seconds and replays for up to six.
	searchQueueTimeout = 12 * time.Second
)

func newPools(cpus int64) pools {
	half := max(1, cpus/2)
	return pools{
		read:     newPool(cpus*readsPerCPU, cpus*queuedReadsPerCPU, queueTimeout),
		rsa:      newPool(half, cpus*queuedRSAPerCPU, queueTimeout),
		spare:    newSparePool(cpus - half),
		heavy:    newPool(max(1, cpus/4), cpus*queuedHeavyPerCPU, heavyQueueTimeout),
		search:   newFairPool(max(1, cpus/4), cpus*queuedHeavyPerCPU, searchQueueTimeout),
		identity: newPool(max(1, cpus/4), cpus*queuedRSAPerCPU, queueTimeout),
		write:    newPool(writes, queuedWrites, queueTimeout),
		operator: newPool(operatorCalls, queuedOperator, queueTimeout),
	}
}

// forRequest returns the pool for a call. It must be called after charges, which classifies slow
// calls. Calls that need no credentials never get a slot in the operator pool.
func (p *pools) forRequest(r *Request) *pool {
	switch {
	case r.op.Operator != "" && !r.op.Searches && r.isOperator():
		return p.operator
	case r.op.identify != nil && (!r.op.Write || r.unidentified()):
		return p.identity
	case r.op.Write:
		return p.write
	case r.op.Searches:
		return p.search
	case r.slow, r.recipient.signed != nil:
		return p.rsa
	}
	return p.read
}

// isOperator reports whether the caller is a local operator or belongs to the operator account.
func (r *Request) isOperator() bool {
	return r.Principal.Type == awstypes.PrincipalLocalOperator || r.Principal.Account == r.View.Meta().OperatorAccount
}

func newPool(limit, queue int64, timeout time.Duration) *pool {
	return &pool{limit: limit, queue: queue, timeout: timeout, wake: make(chan struct{}, 1)}
}

var errThrottled = &awstypes.Error{Code: awstypes.CodeThrottling,
	Message: "You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls."}

// acquire waits up to p.timeout for a slot. It returns ThrottlingException if the queue is full or
// the wait times out. After it succeeds, the caller must call release.
func (p *pool) acquire(ctx context.Context) error {
	if p.tryAcquire() || p.wait(ctx) {
		return nil
	}
	p.refused.Add(1)
	return errThrottled
}

// wait joins the queue and reports whether it got a slot.
func (p *pool) wait(ctx context.Context) bool {
	defer p.waiting.Add(-1)
	waiting := p.waiting.Add(1)
	if waiting > p.queue {
		return false
	}
	timer := time.NewTimer(p.timeout)
	defer timer.Stop()
	for !p.tryAcquire() {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return false
		case <-timer.C:
			return false
		}
	}
	p.wakeNext()
	return true
}

func (p *pool) tryAcquire() bool { return p.tryAcquireWithin(p.limit) }

func (p *pool) tryAcquireWithin(limit int64) bool {
	if p.running.Add(1) <= limit {
		return true
	}
	p.running.Add(-1)
	return false
}

func (p *pool) release() {
	p.running.Add(-1)
	p.wakeNext()
}

func (p *pool) wakeNext() {
	if p.waiting.Load() == 0 {
		return
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// staleAfter is how long a call may be queued before it needs a new View.
const staleAfter = 100 * time.Millisecond

// admit charges the call to its request quotas and waits for a slot, which the call holds until
// release. A call that was queued for a long time is decided from a new View, in which its
// credential must still be active.
func (s *Service) admit(ctx context.Context, r *Request, in any) error {
	if err := s.chargeQuotas(r, in); err != nil {
		return err
	}
	r.recipient.signed = r.op.recipient(in)
	pool := s.pools.forRequest(r)
	if pool != s.pools.rsa && !r.op.Public && !r.unidentified() { // anonymous callers cannot reserve CPUs
		s.pools.spare.noteOtherCall()
	}
	if pool.turns == nil && pool.tryAcquire() {
		r.pool = pool
		return nil
	}
	began := time.Now()
	if pool == s.pools.rsa && r.View != nil && s.pools.tryBorrow(r.View.Index()) {
		r.pool = &s.pools.spare.pool
	} else if err := r.enter(ctx, pool); err != nil {
		return err
	}
	if time.Since(began) <= staleAfter {
		return nil
	}
	if err := s.refreshView(ctx, r); err != nil {
		r.release()
		return err
	}
	return nil
}

// enter waits for the account's turn, if the pool has turns, and for a slot.
func (r *Request) enter(ctx context.Context, pool *pool) (err error) {
	if pool.turns != nil {
		if r.endTurn, err = pool.awaitTurn(ctx, r.Principal.Account); err != nil {
			return err
		}
	}
	if err := pool.acquire(ctx); err != nil {
		r.release()
		return err
	}
	r.pool = pool
	return nil
}

// returnTo waits for a slot in the pool that the call has left, if it had one. A call that had
// borrowed a spare CPU waits in the rsa pool.
func (r *Request) returnTo(ctx context.Context, pool *pool) error {
	if pool == nil {
		return nil
	}
	if pool == &r.service.pools.spare.pool {
		pool = r.service.pools.rsa
	}
	if err := pool.acquire(ctx); err != nil {
		return err
	}
	r.pool = pool
	return nil
}

// chargeQuotas counts the call against its request quotas.
func (s *Service) chargeQuotas(r *Request, in any) error {
	quota, err := s.throttle.admit(r, r.charges(in))
	if err != nil {
		s.metrics.throttled.WithLabelValues(string(quota)).Inc()
	}
	return err
}

// release frees the call's admission slot, if it has one. A write does that before any work whose duration its
// caller controls, so it no longer counts as hung if it is late.
func (r *Request) release() {
	if endWatch := r.root().endWatch; endWatch != nil {
		endWatch()
	}
	if r.pool != nil {
		r.pool.release()
		r.pool = nil
	}
	if r.endTurn != nil {
		r.endTurn()
		r.endTurn = nil
	}
}

func (s *Service) refreshView(ctx context.Context, r *Request) error {
	if r.Principal.Type == awstypes.PrincipalLocalOperator && !r.op.Write {
		return nil // neither the caller's permissions nor the response depend on the state
	}
	if r.View.Stale() != nil {
		return s.checkStillStale(r.View)
	}
	view, err := s.cluster.View(ctx)
	if err != nil {
		return err
	}
	if r.op.identify != nil || r.op.Public { // there is no credential to look up
		r.View = view
		r.resetLookups()
		return nil
	}
	principal, ok := s.identify(view, r.Call)
	if !ok {
		return errUnrecognized
	}
	r.View, r.Principal = view, principal
	r.resetLookups()
	return nil
}

// resetLookups discards the results cached from the old View.
func (r *Request) resetLookups() {
	r.resolved = 0
	r.subject = iam.Subject{}
	r.resourceMissing = false
	r.store = nil
}

// errUnrecognized is returned for a credential that is no longer active.
var errUnrecognized = &awstypes.Error{Code: awstypes.CodeUnrecognizedClient, Message: "The security token included in the request is invalid."}
