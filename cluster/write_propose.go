package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/clocks"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// enqueueTimeout bounds the wait for a slot in Raft's queue. If it expires, nothing was
	// proposed.
	enqueueTimeout = time.Second
	// commitTimeout bounds the wait for a queued command. Raft's own timeout covers only
	// the wait for the queue (BatchApplyCh).
	commitTimeout = 5 * time.Second
)

// Propose commits a command. It works only on the leader. It returns the command's result and log
// index once the command is applied on this node and stable (see the package comment). A conflict
// is returned immediately, because nothing has changed.
//
// awstypes.ErrNotLeader and awstypes.ErrUnavailable mean that nothing was proposed, and awstypes.ErrOutcomeUnknown
// means that the command may have been committed. A command that some member does not support is
// not proposed, and fails with the *awstypes.Error ServiceUnavailableException. Any other error means
// that the command could not be sealed. A leader with a wrong clock returns awstypes.ErrUnavailable.
func (n *Node) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, uint64, error) {
	if l, err := n.leading(ctx); err == nil && l.refusesDate(ctx, cmd.Time()) {
		err = fmt.Errorf("%w: %w", awstypes.ErrUnavailable, errSkew)
		n.metrics.proposed(err, fsm.Result{}, 0)
		return fsm.Result{}, 0, err
	}
	return n.proposeOwn(ctx, cmd)
}

// proposeOwn is Propose for this package's commands. They get their timestamps from meta, so a wrong clock does not stop them.
func (n *Node) proposeOwn(ctx context.Context, cmd fsm.Command) (fsm.Result, uint64, error) {
	leave, ok := n.proposals.enter()
	if !ok {
		return fsm.Result{}, 0, awstypes.ErrUnavailable
	}
	defer leave()
	start := n.clock.Boot()
	result, index, err := n.propose(ctx, cmd)
	n.metrics.proposed(err, result, n.clock.Boot()-start)
	return result, index, err
}

func (n *Node) propose(ctx context.Context, cmd fsm.Command) (fsm.Result, uint64, error) {
	l, err := n.leading(ctx)
	if err != nil {
		return fsm.Result{}, 0, err
	}
	if n.isDiskFull() {
		return fsm.Result{}, 0, fmt.Errorf("%w: the disk is full", awstypes.ErrUnavailable)
	}
	if err := n.mayPropose(cmd); err != nil {
		return fsm.Result{}, 0, err
	}
	if cmd, err = l.stamp(ctx, cmd); err != nil {
		return fsm.Result{}, 0, err
	}
	entry, err := n.sealCommand(cmd)
	if err != nil {
		return fsm.Result{}, 0, err
	}
	out, index, err := n.commit(ctx, entry)
	if err != nil {
		return fsm.Result{}, 0, n.classify(err)
	}
	if out.result.Conflict {
		return out.result, index, nil
	}
	if err := n.awaitStable(ctx, l, index); err != nil {
		return fsm.Result{}, 0, err
	}
	return out.result, index, nil
}

// leading returns this node's leadership once its term is open.
func (n *Node) leading(ctx context.Context) (*leadership, error) {
	l := n.lead.Load()
	switch {
	case n.fatal.failed.Load() || ctx.Err() != nil:
		return nil, awstypes.ErrUnavailable
	case l == nil:
		return nil, awstypes.ErrNotLeader
	}
	select {
	case <-l.open:
		return l, nil
	case <-l.ctx.Done():
		return nil, awstypes.ErrNotLeader
	case <-ctx.Done():
		return nil, awstypes.ErrUnavailable
	}
}

// awaitStable waits until index may be acknowledged. It fails if the term ends first, because a
// former leader cannot determine that.
func (n *Node) awaitStable(ctx context.Context, l *leadership, index uint64) error {
	if n.stable.Load() >= index {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	if err := n.stable.Wait(ctx, index); err != nil {
		return fmt.Errorf("%w: committed at %d, not acknowledged: %w", awstypes.ErrOutcomeUnknown, index, err)
	}
	return nil
}

// meta takes a command's timestamp from this node's clock, or from the median if the clock is too far ahead of it.
func (n *Node) meta() fsm.Meta {
	now := clocks.CommandTime(n.clock.Wall(), n.skew())
	return fsm.Meta{Time: now.UnixMilli()}
}

// sealCommand returns the encrypted log entry for a command.
func (n *Node) sealCommand(cmd fsm.Command) ([]byte, error) {
	entry, err := sealEntry(n.keyring, n.clusterVersion(), cmd)
	if errors.Is(err, kmscrypto.ErrDamaged) {
		n.fatal.fail(ExitRestart, err)
		return nil, fmt.Errorf("%w: %w", awstypes.ErrUnavailable, err)
	}
	return entry, err
}

// sealEntry encrypts a command. The envelope carries the cluster version in the clear, so that
// members that do not support the version can still read it. While the keyring is empty, every
// command except the genesis fails with awstypes.ErrUnavailable. This can happen because the applied
// state is published just before the keyring loads its terms. An entry sealed under term 0 would
// permanently stop every node.
func sealEntry(k *kmscrypto.Keyring, version uint32, cmd fsm.Command) ([]byte, error) {
	if k.Current() == 0 && cmd.Type != fsm.TypeGenesis {
		return nil, fmt.Errorf("%w: the keyring is not loaded yet", awstypes.ErrUnavailable)
	}
	return k.SealEntry(kmscrypto.EntryHeader{
		ClusterVersion: version, Type: uint16(cmd.Type), Version: cmd.Version, ReqKey: cmd.ReqKey,
	}, cmd.Body)
}

// errDropped is returned by commit when nothing was proposed because the node
// stops.
var errDropped = errors.New("the node is shutting down")

// errCommitWait is returned when the wait for a queued command was abandoned.
var errCommitWait = errors.New("gave up waiting for the commit")

// commit is the only caller of raft.Apply, and the only place that interprets its answer.
func (n *Node) commit(ctx context.Context, entry []byte) (*outcome, uint64, error) {
	if ctx.Err() != nil || n.fatal.failed.Load() {
		return nil, 0, errDropped
	}
	done, ok := n.futures.enter()
	if !ok {
		return nil, 0, errDropped
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout+attemptSyncs*n.raft.SyncTime())
	defer cancel()
	n.stall.proposed.Add(1)
	resolved := func() {
		n.stall.proposed.Add(-1)
		done()
	}
	f := n.raft.Apply(entry, enqueueTimeout)
	if err := wait(ctx, f, resolved); err != nil {
		return nil, 0, err
	}
	out, ok := f.Response().(*outcome)
	if !ok || out.fatal != nil {
		return nil, 0, fmt.Errorf("applying the entry at %d failed", f.Index())
	}
	n.raft.TransferEnded()
	return out, f.Index(), nil
}

// await waits for a Raft future until ctx is done.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	done, ok := n.futures.enter()
	if !ok {
		return errDropped
	}
	return wait(ctx, f, done)
}

// wait waits for f until ctx is done. It calls done when f resolves, which may be after wait has
// returned.
func wait(ctx context.Context, f raft.Future, done func()) error {
	answered := make(chan error, 1)
	go func() {
		defer done()
		answered <- f.Error()
	}()
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errCommitWait, ctx.Err())
	}
}

// classify maps an error of Raft to awstypes.ErrNotLeader or awstypes.ErrUnavailable if the entry is
// in no log, and to awstypes.ErrOutcomeUnknown if it may be.
func (n *Node) classify(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return awstypes.ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		n.raft.TransferPending()
		return awstypes.ErrUnavailable
	case errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, errDropped):
		return awstypes.ErrUnavailable
	default: // ErrLeadershipLost, ErrRaftShutdown, ErrAbortedByRestore, storage errors, timeouts
		return fmt.Errorf("%w: %w", awstypes.ErrOutcomeUnknown, err)
	}
}
