package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// indexTimeout bounds one ReadIndex request, including the wait for this node to apply the returned
// index.
const indexTimeout = time.Second

// readIndexQueue batches this node's ReadIndex requests, which ask the leader for the index that
// this node must apply to have every acknowledged write. One request is in flight at a time, and it
// serves all calls that arrived before it was sent.
type readIndexQueue struct {
	mu   sync.Mutex
	next *readIndexRequest // guarded by mu; not sent yet; nil while no call is waiting
	kick chan struct{}
}

type readIndexRequest struct {
	answered chan struct{}
	err      error // written before answered is closed
}

// readIndex returns nil once this node's state has everything that was acknowledged
// before the call.
func (n *Node) readIndex(ctx context.Context) error {
	q := n.queueReadIndex()
	select {
	case <-q.answered:
		return q.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// queueReadIndex returns a request that has not been sent yet.
func (n *Node) queueReadIndex() *readIndexRequest {
	n.readIndexes.mu.Lock()
	q := n.readIndexes.next
	if q == nil {
		q = &readIndexRequest{answered: make(chan struct{})}
		n.readIndexes.next = q
	}
	n.readIndexes.mu.Unlock()
	nudge(n.readIndexes.kick)
	return q
}

// readIndexLoop sends ReadIndex requests until the node stops.
func (n *Node) readIndexLoop() {
	for attempt := 0; ; attempt++ {
		select {
		case <-n.readIndexes.kick:
		case <-n.ctx.Done():
			return // waiting calls are canceled when the node stops
		}
		n.readIndexes.mu.Lock()
		q := n.readIndexes.next
		n.readIndexes.next = nil
		n.readIndexes.mu.Unlock()
		if q != nil {
			asked := n.reading()
			if q.err = n.requestReadIndex(attempt); q.err == nil {
				n.stale.noteProof(asked)
			}
			close(q.answered)
		}
	}
}

func (n *Node) requestReadIndex(attempt int) error {
	ctx, cancel := context.WithTimeout(n.ctx, indexTimeout)
	defer cancel()
	stable, index, err := n.askLeaderOnce(ctx, attempt, kindReadIndex, nil, false)
	if err != nil {
		return err
	}
	if len(stable) != 8 {
		return peernet.ErrFrame
	}
	n.mu.Lock()
	n.leaseNode.Learn(binary.BigEndian.Uint64(stable))
	n.mu.Unlock()
	n.stable.Raise(binary.BigEndian.Uint64(stable))
	return n.applied.Wait(ctx, index)
}

// handleReadIndex replies with this node's applied index. It first confirms that this node was
// still the leader when the request arrived, so that its state contains every write acknowledged
// before then.
func (l *leadership) handleReadIndex(ctx context.Context) ([]byte, uint64, error) {
	n := l.n
	n.mu.Lock()
	asked := l.confirm()
	index := n.applied.Load()
	leads := l.lease.Leads(asked, asked)
	n.mu.Unlock()
	if !leads {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.ctx, cancel)()
		l.kickAll()
		if err := l.quorum.Wait(ctx, uint64(asked.Boot)); err != nil {
			return nil, 0, fmt.Errorf("%w: no quorum confirms the leader's term: %w", awstypes.ErrUnavailable, err)
		}
	}
	return binary.BigEndian.AppendUint64(nil, n.stable.Load()), index, nil
}
