package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/outage"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A member of a cluster that was taken over is fenced: it serves no client and runs no scheduled task. The
// new cluster's members deliver the statement (init_splitbrain.go). Old members also ask for it and pass it on,
// because the new cluster may not reach or know them.
const (
	fileFence = "fence.json"
	// fenceAskEvery is the interval between these exchanges, and the timeout of each.
	fenceAskEvery = 2 * time.Second
)

// ErrFenced is the reason why a fenced node does not serve.
var ErrFenced = errors.New("this node is fenced, because a recovered node has taken over")

// A fence holds a node's outage.Fence, which is stored in fileFence. The lock is held for changes.
type fence struct {
	record  atomic.Pointer[outage.Fence] // set by Open
	changes watermark
	former  sync.Map // by the ID of a former member, whether that is fenced
	// provisional is set if the node was fenced before it had caught up, and so could not know what its cluster ignores.
	provisional atomic.Bool
	chanMutex
	stored *outage.Fence // guarded by the lock
}

// load reads the record when the node starts. A damaged file fences the node.
func (f *fence) load(dir dataDir, log *slog.Logger) {
	var r outage.Fence
	err := dir.readJSON(fileFence, &r)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Error("this node counts as fenced", "err", err)
		r = outage.DamagedFence()
	}
	f.record.Store(&r)
	f.stored = &r
}

// Fenced returns ErrFenced or nil.
func (n *Node) Fenced() error {
	if n.fence.record.Load().IsFenced() {
		return ErrFenced
	}
	return nil
}

// Successor returns the ID of the node that has taken over, or "".
func (n *Node) Successor() string { return n.fence.record.Load().Successor }

// MayBeTakenOver reports whether another site could have taken over without this node's knowledge. Only a leader
// that hears from all non-voters and other sites can rule that out.
func (n *Node) MayBeTakenOver() bool {
	l := n.lead.Load()
	view := n.machine.View()
	own, ok := view.Node(n.id)
	if l == nil || !ok {
		return true
	}
	return slices.ContainsFunc(l.memberStates(), func(m lease.Member) bool {
		other, ok := view.Node(m.ID)
		couldTakeOver := ok && (other.NonVoter || other.Site != own.Site)
		silent := !m.Any || n.clock.Boot()-m.Heard > lease.Length
		return couldTakeOver && silent
	})
}

// Unfence lets this node serve again, and ignore the take-over that has fenced it. Repeating it changes nothing.
func (n *Node) Unfence() error {
	n.fence.Lock()
	defer n.fence.Unlock()
	old := n.fence.record.Load()
	lifted, outcome := old.Lift()
	switch outcome {
	case outage.Unchanged:
		return nil
	case outage.NeverFenced:
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "This node is not fenced."}
	}
	if err := n.dir.writeChecked(fileFence, lifted); err != nil {
		return fmt.Errorf("%w: %w", awstypes.ErrOutcomeUnknown, err)
	}
	n.fence.stored = &lifted
	n.fence.set(&lifted)
	n.log.Warn("this node is no longer fenced", "successor", old.Successor)
	return nil
}

// hindsight returns what the state of a node that has caught up says about its fence. The fence is no longer
// provisional afterward.
func (f *fence) hindsight(view *fsm.View, accept trust.Accept) outage.Hindsight {
	r := f.record.Load()
	h := outage.Hindsight{ClusterIgnores: view.IgnoresTakeOver(r.Successor)}
	h.Provisional = f.provisional.Swap(false)
	if h.ClusterIgnores { // otherwise the signatures are not worth verifying
		h.SignerRemoved = trust.Lineage(r.Statement).TakeOver(view.Meta().ClusterID, accept) == nil
	}
	return h
}

// set publishes a record that begins or ends the fence, and wakes WhileFenced.
func (f *fence) set(r *outage.Fence) {
	f.record.Store(r)
	f.changes.Raise(f.changes.Load() + 1)
}

// findTakeOver returns the take-over in a lineage if it applies to this node, or nil.
func (n *Node) findTakeOver(l trust.Lineage) *trust.TakeOver {
	t := l.TakeOver(n.clusterID, n.peers.accept)
	if t == nil || n.fence.record.Load().Ignores(t.Successor) || n.machine.View().IgnoresTakeOver(t.Successor) {
		return nil
	}
	return t
}

// obeyTakeOver fences this node unless t is nil. In any case, it retries storing an earlier fence.
func (n *Node) obeyTakeOver(t *trust.TakeOver) {
	signerRuns := t != nil && n.Fenced() == nil && n.isRunning(t.Member) // dials, so it precedes the lock
	f := &n.fence
	f.Lock()
	defer f.Unlock()
	if t != nil {
		next, outcome := f.record.Load().Obey(outage.TakeOver{Successor: t.Successor, Statement: t.Statement, SignerRuns: signerRuns})
		switch outcome {
		case outage.IgnoredCopy:
			f.record.Store(&next)
			n.log.Error("ignoring a take-over on a copy of a member that is still running", "member", t.Member, "successor", t.Successor)
		case outage.Fenced:
			f.provisional.Store(!n.isCaughtUp())
			f.set(&next)
			n.log.Error(ErrFenced.Error(), "member", t.Member, "name", n.peers.nameOf(t.Member), "successor", t.Successor)
		}
	}
	if r := f.record.Load(); r != f.stored {
		if err := n.dir.writeChecked(fileFence, r); err != nil {
			n.log.Error("cannot store the fence", "err", err)
			return
		}
		f.stored = r
	}
}

// isRunning reports whether a member answers under its own identity, which a take-over would have replaced.
func (n *Node) isRunning(member string) bool {
	if member == n.id {
		return true
	}
	ctx, cancel := context.WithTimeout(n.ctx, fenceAskEvery)
	defer cancel()
	c, peer := n.dialMemberAddress(ctx, member)
	if c == nil {
		return false
	}
	defer c.Close()
	return peer.NodeID == member && n.peers.accept(member, peer.SPKI)
}

// dialMemberAddress returns nil unless the node at a member's address claims this cluster's ID.
func (n *Node) dialMemberAddress(ctx context.Context, member string) (c *tls.Conn, peer trust.Identity) {
	addrs := n.peers.resolve(member)
	if len(addrs) == 0 {
		return nil, peer
	}
	c, err := dialJoin(ctx, n.cfg.Host.network(), cmp.Or(n.peers.remembered()[member].address, addrs[0]), n.certs.current().LineageClient(nil, n.clock.Wall))
	if err != nil {
		return nil, peer
	}
	peer, err = trust.Peer(c.ConnectionState())
	if err != nil || peer.ClusterID != n.clusterID {
		_ = c.NetConn().Close()
		return nil, peer
	}
	return c, peer
}

// askTakeOver exchanges statements with the node at a member's address. reached is set if that claims to
// belong to this cluster or to its successor.
func (n *Node) askTakeOver(ctx context.Context, member string) (t *trust.TakeOver, reached bool) {
	c, _ := n.dialMemberAddress(ctx, member)
	if c == nil {
		return nil, false
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
	request := &joinRequest{NodeID: n.id, TakeOver: n.fence.record.Load().Statement}
	if len(request.TakeOver) == 0 { // both may not fit
		request.Receipt = n.receipts.of(member)
	}
	reply, err := exchangeJoin(c, request)
	if err != nil {
		return nil, true
	}
	return cmp.Or(n.findTakeOver(reply.Lineage), n.findTakeOver(reply.TakeOver)), true
}

// exchangeTakeOvers calls askTakeOver for some members at once.
func (n *Node) exchangeTakeOvers(members []string, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(n.ctx, timeout)
	defer cancel()
	var all sync.WaitGroup
	for _, id := range members {
		all.Go(func() {
			t, _ := n.askTakeOver(ctx, id)
			n.obeyTakeOver(t)
		})
	}
	all.Wait()
}

// watchTakeOvers exchanges statements until the node stops. It sends nothing in a healthy cluster, nor during
// a short election, where its handshakes would slow an overloaded machine further.
func (n *Node) watchTakeOvers() {
	for before := n.lead.Load(); sleep.For(n.ctx, fenceAskEvery); before = n.lead.Load() {
		undone := n.isCaughtUp() && n.fence.hindsight(n.machine.View(), n.peers.accept).LiftsFence()
		if undone {
			if err := n.Unfence(); err != nil {
				n.log.Error("cannot lift the fence of a take-over that was undone", "err", err)
			}
		}
		var members []string
		l := n.lead.Load()
		if n.Fenced() != nil || n.isCutOffFor(outage.StaleAfter-2*fenceAskEvery) {
			members = n.peers.otherIDs()
		} else if l != nil && l == before {
			for _, m := range l.memberStates() {
				if n.clock.Boot()-m.Heard > lease.Length {
					members = append(members, m.ID)
				}
			}
		}
		n.exchangeTakeOvers(members, fenceAskEvery)
	}
}

// WhileFenced calls work whenever this node is fenced, or whenever it is not, until ctx is done. The context
// of work ends with that state.
func (n *Node) WhileFenced(ctx context.Context, fenced bool, work func(context.Context)) {
	for ctx.Err() == nil {
		seen := n.fence.changes.Load()
		during, cancel := context.WithCancel(ctx)
		go func() {
			_ = n.fence.changes.Wait(during, seen+1)
			cancel()
		}()
		if fenced == (n.Fenced() != nil) {
			work(during)
		}
		<-during.Done()
	}
}
