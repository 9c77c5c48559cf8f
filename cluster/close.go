package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// Close stops the node. It rejects new requests, waits for those in flight, transfers leadership
// and stops all of the node's goroutines. ctx bounds the whole shutdown; anything still running
// when ctx is done stops when the process exits. Later calls return the result of the first.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() { n.closeErr = n.close(ctx) })
	return n.closeErr
}

func (n *Node) close(ctx context.Context) error {
	n.closing.Store(true)
	alone := n.fatal.failed.Load()
	if !alone {
		drainInflight(ctx, &n.proposals) // proposals that take longer fail with an unknown outcome
		alone = errors.Is(n.handOver(ctx), errNoSuccessor)
	}
	if !alone {
		n.sayGoodbye(ctx)
	}
	n.shortenReplay(ctx)
	n.cancel()
	drainInflight(ctx, &n.futures) // Raft never resolves a future that is pending when it shuts down
	stopped := make(chan error, 1)
	go func() { stopped <- n.stop() }()
	select {
	case err := <-stopped:
		return err
	case <-ctx.Done():
		return fmt.Errorf("stopping the node: %w", ctx.Err())
	}
}

const (
	// maxReplayEntries is how many log entries the next start may have to replay after a clean
	// shutdown. Replaying more takes longer than writing a snapshot.
	maxReplayEntries = 2048
	// lastSnapshotSize is the size limit, in bytes, for a snapshot at shutdown, as estimated from
	// the previous snapshot. A larger one takes many seconds to write, and Raft would delay the
	// exit for that long.
	lastSnapshotSize = 128 << 20
	// lastSnapshotTimeout bounds the wait for that snapshot.
	lastSnapshotTimeout = 10 * time.Second
)

// shortenReplay writes a snapshot at shutdown if many entries or bytes were applied since the last
// one, unless the state is very large. A snapshot that is incomplete when the process exits is
// discarded.
func (n *Node) shortenReplay(ctx context.Context) {
	list, err := n.snapshots.List()
	if err != nil || n.fatal.failed.Load() || n.departure.hasLeft() {
		return
	}
	var last uint64
	if len(list) > 0 {
		last = list[0].Index
		if list[0].Size > lastSnapshotSize {
			return
		}
	}
	manyEntries := n.machine.Index() >= last+n.cfg.hooks.replay
	manyBytes := last < min(n.machine.Index(), n.store.Beyond(n.cfg.hooks.logLimit/snapshotsPerLog))
	if !manyEntries && !manyBytes {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lastSnapshotTimeout)
	defer cancel()
	if err := n.Snapshot(ctx); err != nil {
		n.log.Warn("cannot take a snapshot at shutdown: the next start will replay the log", "entries", n.machine.Index()-last, "err", err)
	}
}

// drainInflight rejects new operations and waits up to drainTimeout for those in flight.
func drainInflight(ctx context.Context, g *inflight) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	_ = g.close(ctx)
}

// goodbyeTimeout bounds sayGoodbye.
const goodbyeTimeout = 500 * time.Millisecond

// sayGoodbye tells the leader that this process has stopped serving, so that the next write does
// not have to wait for its lease to expire. The caller must already have set closing.
func (n *Node) sayGoodbye(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.hooks.goodbye)
	defer cancel()
	if len(n.peers.otherIDs()) == 0 {
		return
	}
	for attempt := 0; ; attempt++ {
		if leader := n.knownLeader(); leader != "" && leader != n.id && n.lead.Load() == nil {
			logged := appendWords(nil, n.startCount, n.raft.CurrentTerm())
			if _, _, err := n.askLeaderOnce(ctx, attempt, kindGoodbye, logged, attempt > 0); err == nil {
				return
			}
		}
		if !sleep.For(ctx, forwardRetryDelay) {
			return // one write will have to wait for this node's lease to expire
		}
	}
}

// handleGoodbye stops the leader's writes from waiting for a member that is shutting down.
func (l *leadership) handleGoodbye(from string, body []byte) ([]byte, uint64, error) {
	if len(body) != 16 {
		return nil, 0, errRequest
	}
	l.n.mu.Lock()
	l.lease.Goodbye(from, binary.BigEndian.Uint64(body), binary.BigEndian.Uint64(body[8:]))
	l.n.mu.Unlock()
	l.advance()
	return nil, 0, nil
}

// stop stops everything that the node started.
func (n *Node) stop() error {
	n.work.Wait()
	errs := []error{n.raft.Stop(n.port)}
	close(n.raftStopped)
	n.raftWork.Wait()
	n.metrics.unregister()
	if err := n.history.storePosition(); err != nil {
		n.log.Warn("cannot store this node's position", "err", err)
	}
	errs = append(errs, n.closeStore())
	if n.departure.hasLeft() {
		errs = append(errs, n.dir.erase())
	}
	errs = append(errs, n.lock.Release())
	return errors.Join(errs...)
}

// abortOpen cleans up after a failed Open.
func (n *Node) abortOpen() {
	n.cancel()
	if n.port != nil {
		_ = n.port.Close()
	}
	close(n.raftStopped)
	n.raftWork.Wait()
	if n.metrics != nil {
		n.metrics.unregister()
	}
	if n.store != nil {
		_ = n.store.Close()
	}
	_ = n.lock.Release()
}
