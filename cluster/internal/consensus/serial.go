package consensus

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// timeoutNowTimeout limits the last step of a leadership transfer, because Raft rejects all writes
	// until it returns.
	timeoutNowTimeout = 2 * time.Second
	// PoolSize is how many idle connections to a member a transport may keep.
	PoolSize = 3
)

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
func Serial(t Transport) Transport { return serialTransport{t} }

type serialTransport struct{ Transport }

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
	return retryStale(func() error { return t.Transport.RequestVote(id, target, args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t serialTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryStale(func() error { return t.Transport.RequestPreVote(id, target, args, resp) })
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
			return t.Transport.TimeoutNow(id, target, args, &response)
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
	for range PoolSize + 1 {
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
