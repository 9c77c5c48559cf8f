package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/cluster/internal/history"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// errRequest is returned for a malformed request.
var errRequest = errors.New("malformed request from a member")

// maxItems limits the size of arrays and maps in messages from members and joining nodes.
const maxItems = 1024

// Messages are deterministic CBOR (RFC 8949, section 4.2), decoded strictly.
var (
	encMode = must(cbor.CoreDetEncOptions().EncMode())
	decMode = must(cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden,
		MaxArrayElements: maxItems, MaxMapPairs: maxItems, MaxNestedLevels: 8,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic("kmsd: CBOR options: " + err.Error())
	}
	return v
}

func encodeCBOR(v any) []byte { return must(encMode.Marshal(v)) }

// decodeCBOR decodes exactly one message and rejects trailing data.
func decodeCBOR(b []byte, into any) error {
	if err := decMode.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%w: %w", errRequest, err)
	}
	return nil
}

// askLeader sends the leader a request about this or another member. Unlike Forward, it also works
// when this node knows no leader: it then asks the other members who the leader is. A request may
// be executed twice, so every kind of request must be idempotent. askLeader retries for at most ten
// seconds and returns the same errors as Forward.
func (n *Node) askLeader(ctx context.Context, kind peernet.Kind, body []byte) ([]byte, error) {
	ctx, cancel := n.withTimeout(ctx, forwardTimeout)
	defer cancel()
	var ambiguous, fresh bool
	for attempt := 0; ; attempt++ {
		reply, index, err := n.askLeaderOnce(ctx, attempt, kind, body, fresh)
		switch {
		case err == nil:
			_ = n.applied.Wait(ctx, index)
			return reply, nil
		case errors.Is(err, awstypes.ErrOutcomeUnknown):
			ambiguous = true
		case !errors.Is(err, awstypes.ErrNotLeader) && !errors.Is(err, awstypes.ErrUnavailable):
			return nil, err
		}
		fresh = errors.Is(err, errNoReply)
		if !sleep.For(ctx, forwardRetryDelay) {
			return nil, fmt.Errorf("%w: %v", outcomeError(ambiguous), err)
		}
	}
}

// askLeaderOnce makes one attempt. If no leader is known, it first asks another member for the
// leader.
func (n *Node) askLeaderOnce(ctx context.Context, attempt int, kind peernet.Kind, body []byte, fresh bool) ([]byte, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if n.lead.Load() != nil {
		return n.handleLeaderRequest(ctx, n.id, kind, body)
	}
	target := n.knownLeader()
	if target == "" {
		target = n.peers.pickMember(attempt)
	}
	for range 2 { // the first answer may name the leader
		if target == "" || target == n.id {
			return nil, 0, awstypes.ErrNotLeader
		}
		if err := n.clones.confirm(ctx, target); err != nil {
			return nil, 0, err
		}
		status, reply, err := n.callLeader(ctx, target, kind, body, fresh)
		switch {
		case err != nil:
			return nil, 0, err
		case status == statusOK && needsGate(kind) && !n.history.Trusts(target, n.raft.CurrentTerm()):
			return nil, 0, fmt.Errorf("%w: %w", awstypes.ErrUnavailable, history.ErrUnchecked)
		case status != statusNotLeader:
			return decodeOutcome(status, reply)
		}
		target = string(reply)
	}
	return nil, 0, awstypes.ErrNotLeader
}

// knownLeader returns the ID of the leader according to Raft, or "" if there is none.
func (n *Node) knownLeader() string {
	_, id := n.raft.LeaderWithID()
	return string(id)
}

// serveLeaderRequest answers a request that a member sent with askLeader.
func (n *Node) serveLeaderRequest(ctx context.Context, from string, kind peernet.Kind, body []byte) (peernet.Status, []byte) {
	if n.lead.Load() == nil {
		return statusNotLeader, []byte(n.knownLeader())
	}
	reply, index, err := n.handleLeaderRequest(ctx, from, kind, body)
	return n.encodeOutcome(reply, index, err)
}

// handleLeaderRequest executes a request from the member from. It fails unless this node leads an
// open term.
func (n *Node) handleLeaderRequest(ctx context.Context, from string, kind peernet.Kind, body []byte) ([]byte, uint64, error) {
	l, err := n.leading(ctx)
	if err != nil {
		return nil, 0, err
	}
	if from != n.id {
		if err := n.history.admitRequest(ctx, from, l.term, kind); err != nil {
			return nil, 0, err
		}
	}
	switch kind {
	case kindHello:
		return l.handleHello(ctx, from, body)
	case kindRenew:
		return l.handleRenew(ctx, from, body)
	case kindRenewed:
		return l.handleRenewed(ctx, from, body)
	case kindAdmit:
		return l.handleAdmit(ctx, body)
	case kindRemove:
		return l.handleRemove(ctx, from, body)
	case kindMembers:
		return l.handleMembers()
	case kindGoodbye:
		return l.handleGoodbye(from, body)
	case kindReadIndex:
		return l.handleReadIndex(ctx)
	case kindStateLoss:
		return l.handleStateLoss(ctx, from)
	case kindRootKey:
		return n.rootRotation.handleRootKey(from, body)
	case kindRootDone:
		return l.handleRootDone(ctx, from, body)
	default:
		return nil, 0, errRequest
	}
}

// proposeInternal proposes a command that originates on the leader rather than from a client. If
// the state machine rejects the command, the error is a *awstypes.Error. If a precondition did not hold,
// it is awstypes.ErrUnavailable: nothing has changed, and the caller may retry with the new state.
func (n *Node) proposeInternal(ctx context.Context, args fsm.Args, reads []fsm.Read) (uint64, error) {
	meta := n.meta()
	meta.Reads = reads
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, meta, args)
	if err != nil {
		return 0, err
	}
	result, index, err := n.proposeOwn(ctx, cmd)
	switch {
	case err != nil:
		return 0, err
	case result.Conflict:
		return 0, fmt.Errorf("%w: the state changed after the request read it", awstypes.ErrUnavailable)
	case result.Err != nil:
		return 0, result.Err
	}
	return index, nil
}
