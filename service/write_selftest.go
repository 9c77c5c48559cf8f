package service

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// overdueAfter is how long after its deadline a write that has not returned counts as hung.
const overdueAfter = time.Second

var errWriteHangs = errors.New("kmsd: a write has not returned after its deadline")

// SelfTestCall returns a message for Execute that fails or hangs if writes hang on this node. It needs no
// admission slot, quota or key store, so no caller can make it fail. It is never sent to another node.
func SelfTestCall() []byte {
	data, _ := cbor.Marshal(forwardedCall{Version: forwardVersion, SelfTest: true}) // never fails
	return data
}

func (s *Service) selfTest(ctx context.Context) error {
	if s.overdue.isStuck() {
		return errWriteHangs
	}
	s.retryRecord(ctx)
	return nil
}

// retryRecord appends the last audit record that a write gave up on, to see whether the log responds. Errors are
// responses too: the record stays pending, and AuditLog.Healthy reports a broken log.
func (s *Service) retryRecord(ctx context.Context) {
	index := s.unrecorded.Swap(0)
	if index == 0 {
		return
	}
	view, err := s.cluster.View(ctx)
	if err != nil {
		return
	}
	for _, p := range view.PendingAudit(index-1, 1) {
		if p.Index == index {
			_ = s.recoverRecord(ctx, p)
		}
	}
}

// overdueWrites notices writes that ignore their deadline, as one does that waits for a lock.
type overdueWrites struct {
	latest   atomic.Pointer[Call] // nil once it has returned, or another write has succeeded
	returned atomic.Bool          // an overdue write has returned since the last call of isStuck
}

// watch observes a write until stop is called.
func (o *overdueWrites) watch(ctx context.Context, c *Call, op *Operation) (stop func()) {
	deadline, ok := ctx.Deadline()
	if !ok || op.Operator != "" { // an operator's change, such as a restore, may take long
		return func() {}
	}
	marked := make(chan struct{})
	timer := time.AfterFunc(time.Until(deadline)+overdueAfter, func() {
		o.latest.Store(c)
		close(marked)
	})
	return sync.OnceFunc(func() {
		if !timer.Stop() {
			<-marked
			o.latest.CompareAndSwap(c, nil)
			o.returned.Store(true)
		}
	})
}

// isStuck reports whether a write is overdue and none returns. On an overloaded node they return late.
func (o *overdueWrites) isStuck() bool {
	returned := o.returned.Swap(false)
	return o.latest.Load() != nil && !returned
}

// noteWritten records that a write has succeeded, so that earlier trouble no longer fails the self-test.
func (s *Service) noteWritten() {
	s.overdue.latest.Store(nil)
	s.unrecorded.Store(0)
}
