package peernet

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/trust"
)

const (
	// raftTimeout is the timeout for one Raft RPC, during which the peer may write to its disk.
	raftTimeout = 10 * time.Second
	// timeoutNowTimeout replaces raftTimeout for the last step of a leadership transfer, because Raft
	// rejects all writes until it returns.
	timeoutNowTimeout = 2 * time.Second
	// raftPool is how many idle connections to a member Raft keeps.
	raftPool = 3
)

// A RaftTransport is what a node needs of a transport of hashicorp/raft.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Serial disables two transport features that break the order in which Raft must handle events.
//
// The first is the heartbeat fast path. A heartbeat with a higher term changes the term and state
// while a leader is appending to its log, which is a safety violation (hashicorp/raft#695). The
// interface allows a transport to ignore the handler, and heartbeats then queue with everything
// else.
//
// The second is pipelined replication. After a follower rejects entries, the goroutine that
// replicates to it can wait forever for another that has exited. Heartbeats continue, so the
// follower neither receives entries nor starts an election, and Raft cannot shut down
// (hashicorp/raft#612).
func Serial(t RaftTransport) RaftTransport { return serialTransport{t} }

type serialTransport struct{ RaftTransport }

// AppendEntriesPipeline declines; Raft then sends one request after the other.
func (serialTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// SetHeartbeatHandler does nothing.
func (serialTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// RequestVote, RequestPreVote and TimeoutNow may use a pooled connection that went stale when the
// peer restarted. A failed election or leadership transfer costs the cluster an election timeout,
// so they are retried here. Raft retries replication itself.

// RequestVote implements raft.Transport.
func (t serialTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return retryStale(func() error { return t.RaftTransport.RequestVote(id, target, args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t serialTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryStale(func() error { return t.RaftTransport.RequestPreVote(id, target, args, resp) })
}

// TimeoutNow implements raft.Transport.
func (t serialTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	var response raft.TimeoutNowResponse // the call may outlast resp
	done := make(chan error, 1)
	ctx, cancel := context.WithTimeout(context.Background(), timeoutNowTimeout)
	defer cancel()
	go func() {
		done <- retryStale(func() error {
			if err := ctx.Err(); err != nil { // a late retry would depose whoever leads by then
				return err
			}
			return t.RaftTransport.TimeoutNow(id, target, args, &response)
		})
	}()
	select {
	case err := <-done:
		*resp = response
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// retryStale retries an RPC until the pool's stale connections are used up. The peer may receive
// the RPC twice, in which case it votes for the same candidate again or starts another election.
func retryStale(exchange func() error) (err error) {
	for range raftPool + 1 {
		err = exchange()
		if !isConnClosed(err) {
			return err
		}
	}
	return err
}

// isConnClosed reports whether err means that the peer closed the connection. Raft's codec wraps
// errors with a Cause method.
func isConnClosed(err error) bool {
	if wrapped, ok := err.(interface{ Cause() error }); ok {
		err = wrapped.Cause()
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// NewRaftTransport returns a transport for Raft over the cluster port.
func NewRaftTransport(p *Port, log hclog.Logger) RaftTransport {
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider:   byID{},
		Logger:                  log,
		Stream:                  streamLayer{p},
		MaxPool:                 raftPool,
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
		return &raftConn{conn: c}, nil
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
	return &raftConn{conn: c}, nil
}

// nodeAddr is a node's ID as a net.Addr.
type nodeAddr string

func (nodeAddr) Network() string  { return "kmsd" }
func (a nodeAddr) String() string { return string(a) }
