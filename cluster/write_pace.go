package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/pace"
)

// paceTimeout bounds the wait before a write's first attempt, and leaves time for that attempt.
const paceTimeout = forwardTimeout - attemptTimeout

// A writePacer decides when a write that this node has received may go to the leader.
type writePacer struct {
	large pace.Window
	turns pace.Turns
}

// enter waits until there is room for the write's bytes, and then for its caller's turn. isAbandoned may be nil.
// Unless it fails, the caller must call leave after the write.
func (p *writePacer) enter(ctx context.Context, size int, syncTime time.Duration, isAbandoned func() bool) (leave func(committed bool), err error) {
	arrived := time.Now()
	freeBytes, ok := p.large.Enter(ctx, size, writeSyncs*syncTime, paceTimeout)
	if !ok {
		return nil, fmt.Errorf("%w: too many large writes are waiting", awstypes.ErrUnavailable)
	}
	// On slow disks, the wait must leave more time for the write.
	maxWait := min(paceTimeout, forwardTimeout-attemptSyncs*syncTime) - time.Since(arrived)
	endTurn, waited := p.turns.Enter(ctx, writeSyncs*syncTime, maxWait)
	leave = func(committed bool) {
		endTurn(committed)
		freeBytes()
	}
	if waited && isAbandoned != nil && isAbandoned() {
		leave(false)
		return nil, fmt.Errorf("%w: the client left before its turn", awstypes.ErrUnavailable)
	}
	return leave, nil
}
