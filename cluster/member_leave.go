package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// ErrLeft is returned by FatalError, with exit code 0, when this node has left its cluster.
var ErrLeft = errors.New("this node has left its cluster")

// Leave permanently removes this node from the cluster. It first checks that the other members can
// continue without it. It then calls retire, which must return once no more clients are being
// served, transfers leadership, and asks the leader to remove this node. Fatal is then closed with
// exit code 0, and Close erases the node's keys and log. The file REMOVED remains in the directory.
//
// Unless force is set, Leave fails with QuorumAtRiskException if the remaining members could not
// form a quorum or if this is the last member, and with ConflictException if the cluster's history does
// not contain this node's, or one of its kept copies. After an error the node remains a member, except
// that after awstypes.ErrOutcomeUnknown it may have been removed. In that case it soon finds out, and
// stops as if Leave had succeeded.
func (n *Node) Leave(ctx context.Context, force bool, retire func(context.Context) error) error {
	return n.departure.leave(ctx, force, retire)
}

// mayLeave asks the leader whether this node may leave.
func (n *Node) mayLeave(ctx context.Context) error {
	if l := n.lead.Load(); l != nil {
		return l.mayLeave(ctx)
	}
	if n.history.Isolated() { // a leader from before 474bab80 would agree
		return errForkedRequest
	}
	_, err := n.askLeader(ctx, kindRemove, encodeCBOR(removeRequest{ID: n.id, Check: true}))
	return err
}

// mayLeave returns an error if the members other than this leader could not form a quorum.
func (l *leadership) mayLeave(ctx context.Context) error {
	config, err := l.servers()
	if err != nil {
		return err
	}
	asked, err := l.pollMembers(ctx, config, l.n.id)
	if err != nil {
		return err
	}
	voters, healthy := l.countVotersExcept(config, l.n.id, asked)
	voters-- // both counts include this node
	healthy--
	if voters == 0 {
		for _, m := range l.memberStates() {
			if l.mayVote(m, l.n.clock.Boot()) {
				return nil // a non-voter will be promoted
			}
		}
	}
	if 2*healthy <= voters {
		return &awstypes.Error{Code: awstypes.CodeQuorum, Message: fmt.Sprintf(
			"Without this node only %d of %d voters would be reachable, which is not a quorum. Nothing was changed.", healthy, voters)}
	}
	return nil
}

// resign transfers leadership if this node is the leader, and waits until it no longer is.
func (n *Node) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, consensus.TransferLimit)
	defer cancel()
	var handed *leadership // the term in which leadership was transferred
	var err error
	for {
		l := n.lead.Load()
		if l == nil && n.knownLeader() != n.id {
			return nil
		}
		if l != nil && l != handed {
			err = l.transferForLeave(ctx)
			if err == nil {
				handed = l
			}
		}
		if !sleep.For(ctx, forwardRetryDelay) {
			return fmt.Errorf("%w: transferring leadership: %v", awstypes.ErrUnavailable, err)
		}
	}
}

// transferForLeave transfers leadership to another voter. If there is none, it first promotes a
// non-voter that is caught up.
func (l *leadership) transferForLeave(ctx context.Context) error {
	l.members.Lock()
	defer l.members.Unlock()
	config, err := l.servers()
	if err != nil {
		return err
	}
	if voters, _ := l.countVotersExcept(config, l.n.id, 0); voters == 1 {
		for _, m := range l.memberStates() {
			if l.mayVote(m, l.n.clock.Boot()) {
				if err := l.makeVoter(ctx, m.ID); err != nil {
					return err
				}
				break
			}
		}
	}
	return l.offerLeadership(ctx)
}
