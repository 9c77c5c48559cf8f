package service

import "context"

// readBarrier waits until every node serves the state that the response depends on.
func (s *Service) readBarrier(ctx context.Context, r *Request) error {
	if r.View == nil {
		return nil
	}
	if r.View.Stale() != nil {
		return s.checkStillStale(r.View)
	}
	return s.cluster.Settle(ctx, r.View.MaxIndex())
}

// Settle is the read barrier. It waits until every node serves the state that the session has read.
// It precedes a refusal, so it fails if that state is stale.
func (x *Scope) Settle(ctx context.Context) error {
	if x.view == nil {
		return nil
	}
	if x.view.Stale() != nil {
		return staleRefusal("the credential is not accepted")
	}
	return x.service.cluster.Settle(ctx, x.view.MaxIndex())
}
