package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/kms"
)

// A member of a cluster that was taken over is fenced: it serves no client and runs no scheduled task. The
// statement arrives in the new node's handshake (init_splitbrain.go). Members also ask for it and pass it on,
// because the new node may not reach or know them.
const (
	fileFence = "fence.json"
	// fenceAskEvery is the interval between these exchanges, and the timeout of each.
	fenceAskEvery = 2 * time.Second
)

// ErrFenced is the reason why a fenced node does not serve.
var ErrFenced = errors.New("this node is fenced, because another site has taken over")

// A fenceRecord is the content of fileFence.
type fenceRecord struct {
	// Successor is the ID of the new cluster's first node, or "" if this node is not fenced.
	Successor string        `json:"successor,omitempty"`
	Statement trust.Lineage `json:"statement,omitempty"`
	// Ignored are the successors whose take-overs Unfence has undone.
	Ignored []string `json:"ignored,omitempty"`
}

type fence struct {
	record  atomic.Pointer[fenceRecord] // set by Open
	changes watermark
	chanMutex
	stored *fenceRecord // guarded by the lock
}

// loadFence fences the node if the file is damaged.
func (n *Node) loadFence() {
	r := new(fenceRecord)
	if err := n.dir.readJSON(fileFence, r); err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Error("this node counts as fenced", "err", err)
		r = &fenceRecord{Successor: "unknown"}
	}
	n.fence.record.Store(r)
	n.fence.stored = r
}

// Fenced returns ErrFenced or nil.
func (n *Node) Fenced() error {
	if n.fence.record.Load().Successor != "" {
		return ErrFenced
	}
	return nil
}

// Unfence lets this node serve again, and ignore the take-over that has fenced it.
func (n *Node) Unfence() error {
	n.fence.Lock()
	defer n.fence.Unlock()
	old := n.fence.record.Load()
	if old.Successor == "" {
		return &kms.Error{Code: kms.CodeConflict, Message: "This node is not fenced."}
	}
	r := &fenceRecord{Ignored: append(slices.Clip(old.Ignored), old.Successor)}
	if err := n.dir.writeChecked(fileFence, r); err != nil {
		return fmt.Errorf("%w: %w", kms.ErrOutcomeUnknown, err)
	}
	n.fence.stored = r
	n.fence.set(r)
	n.log.Warn("this node is no longer fenced", "successor", old.Successor)
	return nil
}

func (f *fence) set(r *fenceRecord) {
	f.record.Store(r)
	f.changes.Raise(f.changes.Load() + 1)
}

// findTakeOver returns the take-over in a lineage if it applies to this node, or nil.
func (n *Node) findTakeOver(l trust.Lineage) *trust.TakeOver {
	t := l.TakeOver(n.clusterID, n.accept)
	if t == nil || slices.Contains(n.fence.record.Load().Ignored, t.Successor) {
		return nil
	}
	return t
}

// obeyTakeOver fences this node unless t is nil. In any case, it retries storing an earlier fence.
func (n *Node) obeyTakeOver(t *trust.TakeOver) {
	f := &n.fence
	f.Lock()
	defer f.Unlock()
	if old := f.record.Load(); t != nil && old.Successor == "" && !slices.Contains(old.Ignored, t.Successor) {
		f.set(&fenceRecord{Successor: t.Successor, Statement: t.Statement, Ignored: old.Ignored})
		n.log.Error(ErrFenced.Error(), "member", t.Member, "name", n.nameOf(t.Member), "successor", t.Successor)
	}
	if r := f.record.Load(); r != f.stored {
		if err := n.dir.writeChecked(fileFence, r); err != nil {
			n.log.Error("cannot store the fence", "err", err)
			return
		}
		f.stored = r
	}
}

// askTakeOver exchanges statements with the node at a member's address. reached is set if that claims to
// belong to this cluster or to its successor.
func (n *Node) askTakeOver(ctx context.Context, member string) (t *trust.TakeOver, reached bool) {
	addrs := n.resolve(member)
	if len(addrs) == 0 {
		return nil, false
	}
	c, err := dialJoin(ctx, n.cfg.Host.network(), cmp.Or(n.knownPeers()[member].address, addrs[0]), n.creds.Load().LineageClient(nil, n.clock.Wall))
	if err != nil {
		return nil, false
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
	if peer, err := trust.Peer(c.ConnectionState()); err != nil || peer.ClusterID != n.clusterID {
		return nil, false
	}
	reply, err := exchangeJoin(c, &joinRequest{NodeID: n.id, TakeOver: n.fence.record.Load().Statement})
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

// watchTakeOvers exchanges statements until the node stops. It sends nothing in a healthy cluster.
func (n *Node) watchTakeOvers() {
	for sleep.For(n.ctx, fenceAskEvery) {
		var members []string
		if l := n.lead.Load(); n.Fenced() != nil || n.knownLeader() == "" {
			members = n.otherMemberIDs()
		} else if l != nil {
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
