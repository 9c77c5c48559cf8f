package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/lease"
)

// handOverTimeout bounds the leadership transfer at shutdown. Each attempt takes up to one Raft
// election timeout, during which writes wait.
const handOverTimeout = 4 * time.Second

// errNoSuccessor is returned when all other voters are down or shutting down.
var errNoSuccessor = errors.New("no other voter is reachable")

// handOver transfers leadership to another member at shutdown, if this node is the leader. If no
// member takes over, the node stops anyway and the others hold an election.
func (n *Node) handOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for {
		l := n.lead.Load()
		if l == nil {
			return nil
		}
		if len(l.memberStates()) == 0 {
			return errNoSuccessor // this node is the whole cluster
		}
		err := l.offerLeadership(ctx)
		if err == nil {
			return nil
		}
		if errors.Is(err, errNoSuccessor) || !sleep(ctx, forwardRetryDelay) {
			n.log.Info("this node is stopping while it is still the leader", "why", err)
			return err
		}
	}
}

// offerLeadership tries to transfer leadership to each reachable voter in turn until one takes
// over. It is called at shutdown, before leaving, and on a leader that is unhealthy and keeps
// running. After an interrupted transfer, Raft may reject all proposals whenever this node leads
// again (hashicorp/raft#696). watchTransfer detects that and stops the node with ExitRestart.
func (l *leadership) offerLeadership(ctx context.Context) error {
	err := errNoSuccessor
	for _, id := range l.successors() {
		bad := l.n.await(ctx, l.n.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)))
		if bad == nil {
			return nil
		}
		err = fmt.Errorf("transferring leadership to node %s: %w", id, bad)
	}
	return err
}

// unhealthyLast is a sort key that puts unhealthy members last.
func unhealthyLast(m lease.Member) int {
	if m.Last.Ailing {
		return 1
	}
	return 0
}

// successors returns the voters that are reachable and not shutting down. Healthy ones come first,
// and within each group those with the highest applied index.
func (l *leadership) successors() []string {
	members, now := l.memberStates(), l.n.clock.Boot()
	slices.SortStableFunc(members, func(a, b lease.Member) int {
		return cmp.Or(cmp.Compare(unhealthyLast(a), unhealthyLast(b)), cmp.Compare(b.Last.Applied, a.Last.Applied))
	})
	var out []string
	for _, m := range members {
		if m.Voter && m.Near && now-m.Heard < lease.Silence {
			out = append(out, m.ID)
		}
	}
	return out
}
