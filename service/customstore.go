package service

import (
	"context"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Outside runs wait, a short request to a server outside the cluster, and releases the call's
// admission slot meanwhile. Unlike WithoutSlot, it keeps the View: a read is linearized at its start, and
// a write's read set becomes its command's preconditions.
//
// It returns the error of wait, ThrottlingException if it cannot get a slot again, or
// awstypes.ErrUnavailable if ctx is done.
func (r *Request) Outside(ctx context.Context, wait func() error) error {
	pool := r.pool
	r.release()
	err := wait()
	if ctx.Err() != nil {
		return awstypes.ErrUnavailable
	}
	if err := r.returnTo(ctx, pool); err != nil {
		return err
	}
	return err
}

// CountStore charges an encryption or decryption to the request quota of a custom key store, which
// all its callers share. It returns ThrottlingException if the quota is exceeded.
func (r *Request) CountStore(store *fsm.CustomKeyStore) error {
	t := r.service.throttle
	rates := t.inForce(r.View.Throttle())
	limit, limited := rates.limits[quotaCustomStore]
	if limited && !rates.buckets.take(bucketKey{store.Account, quotaCustomStore, store.ID}, limit, t.now()) {
		r.service.metrics.throttled.WithLabelValues(string(quotaCustomStore)).Inc()
		return errThrottled
	}
	return nil
}
