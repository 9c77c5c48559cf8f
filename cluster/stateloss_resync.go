package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// verifyState checks whether this node has lost anything that it acknowledged, and if not, lets it
// participate in Raft.
func (n *Node) verifyState() {
	n.vote.pending.Store(n.stateLoss.Load() != nil || n.raft.HasResynced())
	if !n.clones.claim() {
		return
	}
	if n.stateLoss.Load() != nil {
		n.resync()
		return
	}
	if joined, _ := n.dir.has(fileJoined); joined || n.startCount == 1 {
		close(n.stateVerified)
		return
	}
	disk := n.ownProgress()
	var asking sync.WaitGroup // so that a node whose cluster was taken over never serves
	asking.Go(func() { n.exchangeTakeOvers(n.peers.otherIDs(), progressTimeout) })
	replies, ok := n.awaitRecords()
	asking.Wait()
	if !ok {
		return
	}
	for id, r := range replies {
		if missing := disk.missingFrom(r.You); missing != "" && !n.history.isForeign(n.ctx, id) {
			n.exitForResync(r.You, fmt.Sprintf("member %s %s: %s", id, whyRollback, missing))
			return
		}
	}
	close(n.stateVerified)
	select {
	case <-n.caughtUp:
		n.exchangeProgress(progressTimeout) // only now does this node know how much of its log is committed
	case <-n.ctx.Done():
	}
}

// awaitRecords waits until another member replies with its record of this node. The wait costs nothing, because a
// majority needs another member, unless this node is the sole voter. It reports false if the node stops first.
func (n *Node) awaitRecords() (replies map[string]progressReply, ok bool) {
	if len(n.peers.otherIDs()) == 0 || slices.Equal(n.raft.Voters(), []string{n.id}) {
		return n.exchangeProgress(progressTimeout), true
	}
	// The first attempts are short, because a refresh may bring other members.
	for timeout := progressTimeout; ; timeout = min(2*timeout, firstReplyTimeout) {
		if replies = n.exchangeProgress(timeout); len(replies) > 0 {
			return replies, true
		}
		if timeout == firstReplyTimeout/2 && n.ctx.Err() == nil {
			n.log.Warn("this node takes no part in Raft until another member answers it: start the others, or check its outgoing connections",
				"members", n.peers.otherIDs())
		}
		if !sleep.For(n.ctx, retryDelay) {
			return nil, false
		}
	}
}

// exitForResync marks the state loss and stops this process, so that the next one starts with empty
// files. The next process continues the start count from the value that the other members know.
func (n *Node) exitForResync(known peerProgress, why string) {
	file := n.file
	file.Starts = max(file.Starts, known.Starts)
	if err := n.dir.writeJSON(fileNode, file); err != nil {
		n.log.Error("cannot store this node's start count", "err", err)
	}
	n.markStateLoss(why)
	n.fatal.fail(ExitRestart, fmt.Errorf("%w: %s", errStateLoss, why))
}

// resync waits until a leader has demoted this node, and then lets Raft run with empty files. The
// leader resends the whole state and promotes the node again once it has caught up. While it
// waits, resync logs the progress of this node and the others.
func (n *Node) resync() {
	l, logged := n.stateLoss.Load(), ""
	n.log.Error("this node has lost Raft state (log entries or votes that it acknowledged) and will resync from the leader",
		"why", l.Why, "term", l.Term, "index", l.Index)
	n.exchangeProgress(progressTimeout) // so that the other members do not take a restart during the resync for a rollback
	for {
		entry, err := n.askLeader(n.ctx, kindStateLoss, nil)
		if err == nil {
			err = n.raft.SetResyncEntry(entry)
		}
		if err == nil {
			break
		}
		if text := n.describePeers(); text != logged && n.ctx.Err() == nil {
			logged = text
			n.log.Error("cannot resync: no leader is reachable", "known", text, "advice", adviceStateLoss, "err", err)
		}
		if !sleep.For(n.ctx, retryDelay) {
			return
		}
	}
	// The marker is removed last. As long as it exists, the next start repeats all of this.
	if err := errors.Join(n.dir.dropLostRaft(), durable.Remove(n.dir.path(fileStateLoss))); err != nil {
		n.fatal.fail(ExitRestart, fmt.Errorf("starting the resync: %w", err))
		return
	}
	n.stateLoss.Store(nil)
	close(n.stateVerified)
	n.log.Info("this node is resyncing from the leader")
	n.exchangeProgress(progressTimeout) // tell the other members that the resync has started
}

// describePeers asks the other members for their progress and returns it as text.
func (n *Node) describePeers() string {
	var out []string
	answers := n.exchangeProgress(progressTimeout)
	for _, id := range n.peers.otherIDs() {
		r, ok := answers[id]
		switch {
		case !ok:
			out = append(out, id+" is unreachable")
		case r.Me.Forgotten:
			out = append(out, fmt.Sprintf("%s has also lost Raft state: it had entry %d in term %d", id, r.Me.Index, r.Me.Term))
		default:
			out = append(out, fmt.Sprintf("%s has entry %d in term %d", id, r.Me.Index, r.Me.Term))
		}
	}
	return strings.Join(out, "; ")
}

// checkStateLoss returns an error if this node has lost Raft state, or if there is no leader and
// other members have lost theirs. In the second case the error names those members.
func (n *Node) checkStateLoss() error {
	if l := n.stateLoss.Load(); l != nil {
		return fmt.Errorf("%w. %s", l, adviceStateLoss)
	}
	lost := n.progress.withStateLoss()
	if len(lost) == 0 || n.knownLeader() != "" {
		return nil
	}
	var out []string
	for id, m := range lost {
		out = append(out, fmt.Sprintf("%s had entry %d in term %d", id, m.Index, m.Term))
	}
	slices.Sort(out)
	return fmt.Errorf("%d other members have lost Raft state and are waiting for a leader: %s. %s", len(lost), strings.Join(out, "; "), adviceStateLoss)
}

// handleStateLoss demotes a member that has lost state. Committing the demotion requires a majority
// of the other voters. After that, the member cannot undo any decision that it took part in, and
// may start with empty files. The reply is a committed entry at or after the demotion (package consensus).
func (l *leadership) handleStateLoss(ctx context.Context, from string) ([]byte, uint64, error) {
	l.members.Lock()
	defer l.members.Unlock()
	if err := l.resolvePendingChange(ctx); err != nil {
		return nil, 0, err
	}
	config, err := l.servers()
	if err != nil {
		return nil, 0, err
	}
	if config[from] {
		err := l.configure(ctx, func() raft.IndexFuture {
			return l.n.raft.DemoteVoter(raft.ServerID(from), 0, enqueueTimeout)
		})
		if err != nil {
			return nil, 0, fmt.Errorf("demoting node %s: %w", from, err)
		}
		l.track(from, false)
		l.n.log.Warn("the node has lost Raft state: it is demoted to non-voter until it has caught up", "node", from, "name", l.n.peers.nameOf(from))
	} else if _, _, err := l.handleReadIndex(ctx); err != nil { // a newer leader may have promoted the member
		return nil, 0, err
	}
	delete(l.members.caughtUpSince, from)
	index := l.n.applied.Load()
	if _, again := l.members.formerVoters[from]; again || config[from] {
		if l.members.formerVoters == nil {
			l.members.formerVoters = map[string]formerVoter{}
		}
		l.members.formerVoters[from] = formerVoter{index, l.n.clock.Boot()}
	}
	return consensus.ResyncEntry(l.term, index), 0, nil
}
