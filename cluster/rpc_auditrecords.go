package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var errNoRecords = errors.New("the member has refused the request for audit records")

// recordsTimeout bounds a request for audit records. The request is a long poll: the member replies
// once it has records.
const recordsTimeout = time.Minute

// AskRecords sends a request for audit records to another member, whose Handlers.Records answers
// it. It waits until ctx is done, for at most a minute. These requests use separate connections so
// that they do not delay forwarded calls.
func (n *Node) AskRecords(ctx context.Context, member string, request []byte) ([]byte, error) {
	ctx, cancel := n.withTimeout(ctx, recordsTimeout)
	defer cancel()
	status, answer, _, err := n.recordPool.Call(ctx, member, kindRecords, request, false)
	switch {
	case err != nil:
		if ctx.Err() == nil { // the member may have stopped, and each dead connection would cost a retry
			n.recordPool.CloseIdle(member)
		}
		return nil, err
	case status == statusOK:
		return answer, nil
	case status == statusUnavailable:
		return nil, awstypes.ErrUnavailable
	}
	return nil, errNoRecords
}

// OtherMembers returns the IDs of the other members, sorted, as this node knows them.
func (n *Node) OtherMembers() []string { return n.peers.otherIDs() }

// answerRecords serves a request from AskRecords.
func (n *Node) answerRecords(ctx context.Context, from string, request []byte) (peernet.Status, []byte) {
	select {
	case <-n.handlersSet:
	default:
		return statusUnavailable, nil
	}
	if n.handlers.Records == nil {
		return statusUnavailable, nil
	}
	answer, err := n.handlers.Records(ctx, request)
	if err != nil {
		if ctx.Err() == nil {
			n.log.Warn("cannot serve a member's request for audit records", "member", from, "err", err)
		}
		return statusUnavailable, nil
	}
	return statusOK, answer
}
