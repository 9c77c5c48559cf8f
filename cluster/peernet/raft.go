package peernet

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/cluster/trust"
)

// raftTimeout is the timeout for one Raft RPC, during which the peer may write to its disk.
const raftTimeout = 10 * time.Second

// A RaftTransport is what a node needs of a transport of hashicorp/raft.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Serial returns t without the heartbeat fast path and pipelined replication, which break the order in
// which Raft must handle events. It also retries requests for votes on stale connections.
func Serial(t RaftTransport) RaftTransport { return consensus.Serial(t) }

// NewRaftTransport returns a transport for Raft over the cluster port.
func NewRaftTransport(p *Port, log hclog.Logger) RaftTransport {
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider:   byID{},
		Logger:                  log,
		Stream:                  streamLayer{p},
		MaxPool:                 consensus.PoolSize,
		Timeout:                 raftTimeout,
		MsgpackUseNewTimeFormat: true,
	})
	return Serial(t)
}

// byID uses a member's ID as its Raft address, so that Raft stores no address that could go stale.
// The Port resolves the real address at each dial, and the handshake checks which node answers.
// Raft records a vote by the candidate's address, which is therefore its ID.
type byID struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (byID) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// streamLayer implements raft.StreamLayer.
type streamLayer struct{ p *Port }

func (s streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.p.raft:
		return consensus.GuardConn(c, c.NetConn(), deadPeerTimeout), nil
	case <-s.p.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept by closing the whole Port, because a node cannot run without Raft.
func (s streamLayer) Close() error { return s.p.Close() }

func (s streamLayer) Addr() net.Addr { return nodeAddr(s.p.cfg.NodeID) }

func (s streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.p.ctx, timeout)
	defer cancel()
	c, err := s.p.dial(ctx, string(address), trust.ProtocolRaft)
	if err != nil {
		return nil, err
	}
	return consensus.GuardConn(c, c.NetConn(), deadPeerTimeout), nil
}

// nodeAddr is a node's ID as a net.Addr.
type nodeAddr string

func (nodeAddr) Network() string  { return "kmsd" }
func (a nodeAddr) String() string { return string(a) }
