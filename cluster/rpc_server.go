package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// replyTimeout bounds the writing of a reply to a peer that reads slowly.
const replyTimeout = 10 * time.Second

// These are the kinds of messages between members. A number is never reused.
const (
	kindHeartbeat peernet.Kind = 1
	kindForward   peernet.Kind = 2
	// Requests to the leader: see handleLeaderRequest.
	kindHello   peernet.Kind = 3
	kindRenew   peernet.Kind = 4
	kindRenewed peernet.Kind = 5
	kindAdmit   peernet.Kind = 6
	kindRemove  peernet.Kind = 7
	kindMembers peernet.Kind = 8
	kindGoodbye peernet.Kind = 9
	// kindReadIndex asks the leader which index a node must have applied to serve a read.
	kindReadIndex peernet.Kind = 10
	// kindStateLoss asks the leader to demote the sender.
	kindStateLoss peernet.Kind = 11
	// kindProgress asks any member what progress it has recorded for the sender.
	kindProgress peernet.Kind = 12
	// kindRootKey asks the leader for the new root key. kindRootDone reports a completed rotation
	// step.
	kindRootKey  peernet.Kind = 13
	kindRootDone peernet.Kind = 14
	// kindReport asks any member for its Report.
	kindReport peernet.Kind = 15
	// kindRecords asks any member for records of its audit log.
	kindRecords peernet.Kind = 16
	// kindProbe asks any member to run Handlers.Probe, and kindTime for its wall clock time.
	kindProbe peernet.Kind = 17
	kindTime  peernet.Kind = 18
	// kindCondition asks any member for its health, and which members it can connect to.
	kindCondition peernet.Kind = 19
	// kindPosition asks any member whether it has a leader, and where its log ends.
	kindPosition peernet.Kind = 20
	// kindClaim announces a starting process to any member, which sends kindChallenge to the member's address.
	kindClaim     peernet.Kind = 27
	kindChallenge peernet.Kind = 28
	// kindReceipt gives any member the sender's receipt.
	kindReceipt peernet.Kind = 29
	// kindHistory asks any member about its copy of the history.
	kindHistory peernet.Kind = 21
	// kindDigest asks any member for the digest of its latest checkpoint.
	kindDigest peernet.Kind = 24
	// kindCanLead asks any voter whether it could lead without the sender.
	kindCanLead peernet.Kind = 30
)

const (
	statusOK          peernet.Status = 0
	statusNotLeader   peernet.Status = 1 // the body is the leader's ID, if it is known
	statusUnavailable peernet.Status = 2
	statusUnknown     peernet.Status = 3
	statusError       peernet.Status = 4 // a awstypes.Error: length of code 1 ‖ code ‖ message
	statusFailed      peernet.Status = 5 // any other error, without its text
)

// serveRPC answers a member's requests sequentially until the connection is closed.
func (n *Node) serveRPC(peer trust.Identity, c net.Conn) {
	for {
		kind, left, body, err := peernet.ReadRequest(c)
		if err != nil {
			if errors.Is(err, peernet.ErrFrame) {
				n.log.Warn("closing a member's connection", "node", peer.NodeID, "err", err)
			}
			return
		}
		status, reply := n.answer(peer, c.RemoteAddr(), kind, left, body)
		if err := c.SetWriteDeadline(time.Now().Add(replyTimeout)); err != nil {
			return
		}
		if err := peernet.WriteReply(c, status, reply); err != nil {
			return
		}
	}
}

func (n *Node) answer(peer trust.Identity, from net.Addr, kind peernet.Kind, left time.Duration, body []byte) (peernet.Status, []byte) {
	ctx, cancel := context.WithTimeout(n.ctx, left)
	defer cancel()
	if hook := n.cfg.hooks.heartbeat; hook != nil && (kind == kindHeartbeat || kind == kindReadIndex) {
		hook(ctx)
	}
	switch kind {
	case kindHeartbeat:
		b, err := decodeBeat(body, peer.NodeID)
		if err != nil || n.fatal.failed.Load() {
			return statusUnavailable, nil
		}
		return statusOK, encodeReply(n.handleHeartbeat(ctx, peer.NodeID, b))
	case kindForward:
		if !n.peers.isKnown(peer.NodeID) {
			return statusUnavailable, nil
		}
		reply, index, err := n.execute(ctx, body)
		return n.encodeOutcome(reply, index, err)
	case kindClaim:
		return n.clones.answerClaim(ctx, peer.NodeID, from, body)
	case kindReceipt:
		return n.receipts.keep(ctx, peer.NodeID, body)
	case kindChallenge:
		return n.clones.answerChallenge(body)
	case kindProgress:
		if !n.clones.admits(peer.NodeID, from, body) {
			return statusUnavailable, nil
		}
		return n.answerProgress(peer.NodeID, body)
	case kindHistory:
		return n.history.answer(peer.NodeID, body)
	case kindPosition:
		return n.answerPosition()
	case kindReport:
		if !n.peers.isKnown(peer.NodeID) {
			return statusUnavailable, nil
		}
		return n.answerReport(ctx)
	case kindDigest:
		return n.damage.answer(peer.NodeID, body)
	case kindProbe, kindTime:
		return n.answerProbe(ctx, peer.NodeID, kind)
	case kindCondition:
		return n.answerCondition(ctx, peer.NodeID, body)
	case kindCanLead:
		return n.stall.answerCanLead(ctx, peer.NodeID)
	case kindRecords:
		if !n.peers.isKnown(peer.NodeID) {
			return statusUnavailable, nil
		}
		return n.answerRecords(ctx, peer.NodeID, body)
	default:
		if n.fatal.failed.Load() || n.lead.Load() != nil && !n.peers.isKnown(peer.NodeID) {
			return statusUnavailable, nil
		}
		return n.serveLeaderRequest(ctx, peer.NodeID, kind, body)
	}
}

// encodeOutcome encodes the reply to a forwarded call. An error that clients must not see is logged
// here and sent without its text.
func (n *Node) encodeOutcome(reply []byte, index uint64, err error) (peernet.Status, []byte) {
	var known *awstypes.Error
	switch {
	case err == nil:
		return statusOK, append(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(reply)), index), reply...)
	case errors.Is(err, awstypes.ErrOutcomeUnknown): // checked first, because it is always a safe answer
		return statusUnknown, nil
	case errors.Is(err, awstypes.ErrNotLeader):
		return statusNotLeader, nil
	case errors.Is(err, awstypes.ErrUnavailable):
		return statusUnavailable, nil
	case errors.As(err, &known) && len(known.Code) < 256:
		out := append([]byte{byte(len(known.Code))}, known.Code...)
		return statusError, append(out, known.Message...)
	default:
		n.log.Error("a forwarded call failed", "err", err)
		return statusFailed, nil
	}
}

var errRemote = errors.New("the leader could not execute the call")

func decodeOutcome(status peernet.Status, body []byte) (reply []byte, index uint64, err error) {
	switch {
	case status == statusOK && len(body) >= 8:
		return body[8:], binary.BigEndian.Uint64(body), nil
	case status == statusNotLeader:
		return nil, 0, awstypes.ErrNotLeader
	case status == statusUnavailable:
		return nil, 0, awstypes.ErrUnavailable
	case status == statusUnknown:
		return nil, 0, awstypes.ErrOutcomeUnknown
	case status == statusError && len(body) > 0 && len(body) > int(body[0]):
		code := 1 + int(body[0])
		return nil, 0, &awstypes.Error{Code: string(body[1:code]), Message: string(body[code:])}
	default:
		return nil, 0, errRemote
	}
}

// These are the encoded sizes of a lease.Beat and a lease.Reply, in bytes.
const (
	beatSize  = 10*8 + 1
	replySize = 9*8 + 2
	// priorSize is the size of the fields that follow in a reply to a Beat with beatFrom.
	priorSize = 2 * 8
)

// These are the flag bits of an encoded lease.Beat.
const (
	beatWait   = 1
	beatRevoke = 2
	beatFrom   = 4 // the ID itself is taken from the connection
	beatCommit = 8
)

// appendWords appends each word as 8 big-endian bytes.
func appendWords(dst []byte, words ...uint64) []byte {
	for _, w := range words {
		dst = binary.BigEndian.AppendUint64(dst, w)
	}
	return dst
}

func encodeBeat(b lease.Beat) []byte {
	g := &b.Grant
	out := appendWords(make([]byte, 0, beatSize), b.Term, b.Round, b.Index, b.Stable, uint64(b.Wall),
		uint64(g.Asked.Boot), uint64(g.Asked.Wall), g.Inc, uint64(g.Length), g.Index)
	var flags byte
	if b.Wait {
		flags |= beatWait
	}
	if b.Revoke {
		flags |= beatRevoke
	}
	if b.From != "" {
		flags |= beatFrom
	}
	if b.Commit {
		flags |= beatCommit
	}
	return append(out, flags)
}

func decodeBeat(p []byte, sender string) (lease.Beat, error) {
	if len(p) != beatSize || p[beatSize-1] > beatWait|beatRevoke|beatFrom|beatCommit {
		return lease.Beat{}, peernet.ErrFrame
	}
	if p[beatSize-1]&beatFrom == 0 {
		sender = ""
	}
	u := func(i int) uint64 { return binary.BigEndian.Uint64(p[8*i:]) }
	return lease.Beat{
		Term: u(0), Round: u(1), From: sender, Index: u(2), Stable: u(3), Wall: int64(u(4)),
		Wait: p[beatSize-1]&beatWait != 0, Revoke: p[beatSize-1]&beatRevoke != 0, Commit: p[beatSize-1]&beatCommit != 0,
		Grant: lease.Grant{
			Asked: lease.Reading{Boot: time.Duration(u(5)), Wall: int64(u(6))},
			Inc:   u(7), Length: time.Duration(u(8)), Index: u(9),
		},
	}, nil
}

// unhealthyBit marks the member as unhealthy in a heartbeat reply. It is the top bit of the free
// disk space.
const unhealthyBit = 1 << 63

// lostCallBit is the next bit, for lease.Reply.LostCall.
const lostCallBit = 1 << 62

func encodeReply(r lease.Reply) []byte {
	disk := r.DiskFree &^ (unhealthyBit | lostCallBit)
	if r.Unhealthy {
		disk |= unhealthyBit
	}
	if r.LostCall {
		disk |= lostCallBit
	}
	out := appendWords(make([]byte, 0, replySize+priorSize), r.Term, r.Inc, uint64(r.Now.Boot), uint64(r.Now.Wall), r.Applied,
		uint64(r.Acked), disk, r.Authority, r.StoredPeersIndex)
	out = binary.BigEndian.AppendUint16(out, r.Version)
	if r.Prior != 0 {
		out = appendWords(out, r.Prior, uint64(r.AckedOthers))
	}
	return out
}

func decodeReply(p []byte) (lease.Reply, error) {
	if len(p) != replySize && len(p) != replySize+priorSize {
		return lease.Reply{}, peernet.ErrFrame
	}
	u := func(i int) uint64 { return binary.BigEndian.Uint64(p[8*i:]) }
	r := lease.Reply{
		Term: u(0), Inc: u(1), Now: lease.Reading{Boot: time.Duration(u(2)), Wall: int64(u(3))}, Applied: u(4),
		Acked: time.Duration(u(5)), DiskFree: u(6) &^ (unhealthyBit | lostCallBit), Authority: u(7), StoredPeersIndex: u(8),
		Version: binary.BigEndian.Uint16(p[8*9:]), Unhealthy: u(6)&unhealthyBit != 0, LostCall: u(6)&lostCallBit != 0,
	}
	if prior := p[replySize:]; len(prior) > 0 {
		r.Prior, r.AckedOthers = binary.BigEndian.Uint64(prior), time.Duration(binary.BigEndian.Uint64(prior[8:]))
	}
	return r, nil
}
