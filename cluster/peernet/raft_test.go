package peernet_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/peernet"
)

func TestTransportHasNeitherFastPathNorPipeline(t *testing.T) {
	t.Parallel()
	_, inner := raft.NewInmemTransport("a")
	defer inner.Close()
	seen := &heartbeatSpy{LoopbackTransport: inner}
	peernet.Serial(seen).SetHeartbeatHandler(func(raft.RPC) {})
	if seen.set {
		t.Error("the transport got a handler for heartbeats")
	}
	if _, err := peernet.Serial(seen).AppendEntriesPipeline("b", "b"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("AppendEntriesPipeline: %v, want that it is not supported", err)
	}
}

type heartbeatSpy struct {
	raft.LoopbackTransport
	set bool
}

func (s *heartbeatSpy) SetHeartbeatHandler(func(raft.RPC)) { s.set = true }

// An endpoint is a Raft address that successive processes serve, each on its own port.
type endpoint struct {
	mu  sync.Mutex
	now *processLayer // guarded by mu
}

func (p *endpoint) current() *processLayer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now
}

// A processLayer is the network of one process. Closing it closes all of its connections.
type processLayer struct {
	net.Listener
	at *endpoint // dialed by this process

	mu    sync.Mutex
	conns []net.Conn // guarded by mu
}

func newProcessLayer(t *testing.T, at *endpoint) *processLayer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return &processLayer{Listener: l, at: at}
}

func (l *processLayer) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, c)
	return c, err
}

func (l *processLayer) Close() error {
	err := l.Listener.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		if c != nil {
			_ = c.Close()
		}
	}
	return err
}

func (l *processLayer) Dial(_ raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", l.at.current().Addr().String(), timeout)
}

// answering starts a process at the endpoint. It answers requests once together of them are in
// flight.
func (p *endpoint) answering(t *testing.T, together int) *raft.NetworkTransport {
	t.Helper()
	l := newProcessLayer(t, nil)
	p.mu.Lock()
	p.now = l
	p.mu.Unlock()
	transport := raft.NewNetworkTransport(l, 1, rpcTimeout, io.Discard)
	stop := make(chan struct{})
	var answers sync.WaitGroup
	answers.Go(func() {
		var waiting []raft.RPC
		for {
			select {
			case rpc := <-transport.Consumer():
				waiting = append(waiting, rpc)
			case <-stop:
				return
			}
			if len(waiting) < together {
				continue
			}
			for _, rpc := range waiting {
				switch rpc.Command.(type) {
				case *raft.RequestPreVoteRequest:
					rpc.Respond(&raft.RequestPreVoteResponse{Granted: true}, nil)
				case *raft.TimeoutNowRequest:
					rpc.Respond(&raft.TimeoutNowResponse{}, nil)
				default:
					rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
				}
			}
			waiting = nil
		}
	})
	t.Cleanup(func() {
		close(stop)
		answers.Wait()
		_ = transport.Close()
	})
	return transport
}

// rpcTimeout is how long Raft waits for an answer.
const rpcTimeout = 30 * time.Second

// TestConnectionsOfAProcessThatHasEnded checks that vote and leadership transfer requests arrive
// even if all of Raft's pooled connections lead to a process that has exited.
func TestConnectionsOfAProcessThatHasEnded(t *testing.T) {
	t.Parallel()
	const kept = 3
	for name, send := range map[string]func(t raft.Transport) error{
		"RequestVote": func(t raft.Transport) error {
			return t.RequestVote("b", "b", &raft.RequestVoteRequest{}, new(raft.RequestVoteResponse))
		},
		"RequestPreVote": func(t raft.Transport) error {
			return t.(raft.WithPreVote).RequestPreVote("b", "b", &raft.RequestPreVoteRequest{}, new(raft.RequestPreVoteResponse))
		},
		"TimeoutNow": func(t raft.Transport) error {
			return t.TimeoutNow("b", "b", &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := new(endpoint)
			before := other.answering(t, kept)
			own := raft.NewNetworkTransport(newProcessLayer(t, other), kept, rpcTimeout, io.Discard)
			t.Cleanup(func() { _ = own.Close() })
			ours := peernet.Serial(own)
			var asked sync.WaitGroup
			for range kept {
				asked.Go(func() {
					if err := send(ours); err != nil {
						t.Error(err)
					}
				})
			}
			asked.Wait()
			_ = before.Close()
			after := other.answering(t, 1)
			if err := send(ours); err != nil {
				t.Errorf("after a restart of the other side: %v", err)
			}
			_ = after.Close()
			if err := send(ours); err == nil {
				t.Error("what nobody got has succeeded")
			}
		})
	}
}

// A hungPeer answers TimeoutNow only when it is released.
type hungPeer struct {
	peernet.RaftTransport
	release chan struct{}
}

func (p hungPeer) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	<-p.release
	return nil
}

func TestLeadershipTransferGivesUpOnHungPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := hungPeer{release: make(chan struct{})}
		defer close(peer.release)
		began := time.Now()
		err := peernet.Serial(peer).TimeoutNow("peer", "peer", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
		if took := time.Since(began); err == nil || took != 2*time.Second {
			t.Errorf("got %v after %v, want an error after 2 s", err, took)
		}
	})
}
