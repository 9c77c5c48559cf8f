package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/service/adminapi"
)

// trustInterval is how often a node updates its count of outdated trust policies in the background.
const trustInterval = time.Second

// outdatedTrust counts the roles whose trust policy still works but would be refused today.
type outdatedTrust struct {
	mu      sync.Mutex
	counter adminapi.RoleCounter // guarded by mu
	last    atomic.Int64
}

// count returns the number of such roles. While another goroutine is counting, which can take
// seconds after a start or a restore, it returns the previous number instead of waiting.
func (o *outdatedTrust) count(state func() *fsm.Snapshot) int64 {
	if o.mu.TryLock() {
		defer o.mu.Unlock()
		o.last.Store(int64(o.counter.Count(state(), func(text string) bool { return len(iam.TrustFindings(text)) > 0 })))
	}
	return o.last.Load()
}

// watchTrust keeps the count current, so that status and metrics have little left to examine.
func (n *Server) watchTrust(ctx context.Context) {
	for ctx.Err() == nil {
		n.trust.count(n.cluster.State)
		sleep.For(ctx, trustInterval)
	}
}

// trustWarnings returns the warning about outdated trust policies, if there are any.
func (n *Server) trustWarnings() []string {
	count := n.trust.count(n.cluster.State)
	switch count {
	case 0:
		return nil
	case 1:
		return []string{"1 stored trust policy still works but would be refused today: kmsd policy review lists it"}
	}
	return []string{fmt.Sprintf("%d stored trust policies still work but would be refused today: kmsd policy review lists them", count)}
}
