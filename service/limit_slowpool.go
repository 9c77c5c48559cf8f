package service

// An expensive policy evaluation is slow work, like RSA cryptography. At most half of the CPUs do
// such work at a time, so an account whose policies and requests have the maximum size leaves the
// other half to other accounts.

// Await implements iam.Limiter. It moves the call from its pool to the pool for slow work, and reports
// whether the evaluation may continue.
func (r *Request) Await() bool {
	if r.simulated != nil {
		r.simulated.expensive = true
	}
	slow := r.service.pools.rsa
	if r.decisionCtx == nil || r.pool == nil || r.pool == slow || r.pool == r.service.pools.operator {
		return true
	}
	r.release()
	if slow.acquire(r.decisionCtx) != nil {
		r.overloaded = true
		return false
	}
	r.pool = slow
	return true
}

// deciding runs authorization decisions, which may move the call to the pool for slow work.
func (r *Request) deciding(decisions func() error) error {
	own, ctx := r.pool, r.ctx
	r.decisionCtx, r.overloaded = ctx, false
	err := decisions()
	r.decisionCtx = nil
	switch {
	case err != nil && r.overloaded:
		return errThrottled
	case err != nil || r.pool == own || !r.root().op.Write:
		return err
	}
	r.release()
	return r.returnTo(ctx, own)
}
