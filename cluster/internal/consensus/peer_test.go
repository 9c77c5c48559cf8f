package consensus_test

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// A transport is the library's, on an in-memory network. Close also ends its connections and pipelines.
type transport struct {
	*raft.NetworkTransport
	streams *streams
}

func listen(m *member, id string, guarded bool) *transport {
	s := &streams{id: id, machine: m.network.Machine(int(id[0] - 'a')), guarded: guarded}
	var err error
	s.Listener, err = s.machine.Listen(addressOf(id))
	m.check(err)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return &transport{raft.NewNetworkTransport(s, consensus.PoolSize, time.Hour, io.Discard), s}
}

func addressOf(id string) string { return memnet.Addr(int(id[0]-'a'), 7000) }

func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err == nil {
		context.AfterFunc(t.streams.ctx, func() { _ = p.Close() })
	}
	return p, err
}

// streams implements raft.StreamLayer, with members' IDs as addresses.
type streams struct {
	net.Listener
	id      string
	machine memnet.Machine
	guarded bool
	ctx     context.Context
	cancel  func()
}

func (s *streams) Addr() net.Addr            { return &net.UnixAddr{Name: s.id} }
func (s *streams) Accept() (net.Conn, error) { return s.track(s.Listener.Accept()) }

func (s *streams) Dial(id raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.track(s.machine.Dial(s.ctx, addressOf(string(id))))
}

func (s *streams) Close() error {
	s.cancel()
	return s.Listener.Close()
}

func (s *streams) track(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.ctx, func() { _ = c.Close() })
	if s.guarded {
		return consensus.GuardConn(c, c, time.Minute), nil
	}
	return c, nil
}

// A peer is a voter that a test plays. It agrees to every request, unless on says otherwise.
type peer struct {
	m         *member
	header    raft.RPCHeader
	transport *transport
	hook      atomic.Pointer[func(request any) bool]

	appends, snapshots atomic.Uint64 // the numbers of requests
	last, commit       atomic.Uint64 // the indexes that it has accepted
}

func newPeer(m *member, id string) *peer {
	p := &peer{m: m, header: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(id)}, transport: listen(m, id, false)}
	p.on(func(any) bool { return true })
	m.t.Cleanup(p.kill)
	go func() {
		for {
			select {
			case rpc := <-p.transport.Consumer():
				go func() { rpc.Respond(p.answer(rpc.Command), nil) }()
			case <-p.transport.streams.ctx.Done():
				return
			}
		}
	}()
	return p
}

func (p *peer) on(agrees func(request any) bool) { p.hook.Store(&agrees) }

func (p *peer) kill() { p.m.check(p.transport.Close()) }

func (p *peer) answer(request any) any {
	ok := (*p.hook.Load())(request)
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{Term: r.Term, Granted: ok}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Term: r.Term, Granted: ok}
	case *raft.AppendEntriesRequest:
		p.appends.Add(1)
		if ok && isReplication(r) {
			p.last.Store(r.PrevLogEntry + uint64(len(r.Entries)))
			p.commit.Store(r.LeaderCommitIndex)
		}
		return &raft.AppendEntriesResponse{Term: r.Term, Success: ok, LastLog: p.last.Load(), NoRetryBackoff: true}
	case *raft.InstallSnapshotRequest:
		p.snapshots.Add(1)
		return &raft.InstallSnapshotResponse{Term: r.Term, Success: ok}
	}
	return new(raft.TimeoutNowResponse)
}

// isReplication reports whether a request is an AppendEntries other than a heartbeat.
func isReplication(request any) bool {
	r, ok := request.(*raft.AppendEntriesRequest)
	return ok && (r.PrevLogEntry > 0 || len(r.Entries) > 0)
}

type position struct{ term, index uint64 }

func entries(term uint64, indexes ...uint64) (logs []*raft.Log) {
	for _, index := range indexes {
		logs = append(logs, &raft.Log{Term: term, Index: index})
	}
	return logs
}

// accepted reports whether the member accepts a request within a second.
func accepted(send func() bool) bool {
	result := make(chan bool, 1)
	go func() { result <- send() }()
	select {
	case ok := <-result:
		return ok
	case <-time.After(time.Second):
		return false
	}
}

// replicate sends entries of term as its leader.
func (p *peer) replicate(term uint64, previous position, commit uint64, indexes ...uint64) bool {
	return accepted(func() bool {
		var response raft.AppendEntriesResponse
		return p.transport.AppendEntries("a", "a", &raft.AppendEntriesRequest{
			RPCHeader: p.header, Term: term, PrevLogTerm: previous.term, PrevLogEntry: previous.index,
			LeaderCommitIndex: commit, Entries: entries(term, indexes...),
		}, &response) == nil && response.Success
	})
}

func (p *peer) heartbeat(term uint64) bool { return p.replicate(term, position{}, 0) }

// install sends a snapshot, of which the last bytes may be missing.
func (p *peer) install(last position, missing int64) bool {
	return accepted(func() bool {
		var response raft.InstallSnapshotResponse
		return p.transport.InstallSnapshot("a", "a", &raft.InstallSnapshotRequest{
			RPCHeader: p.header, SnapshotVersion: 1, Term: last.term, LastLogTerm: last.term, LastLogIndex: last.index,
			Configuration: raft.EncodeConfiguration(configuration("a", "b", "c")), ConfigurationIndex: 1, Size: 1 + missing,
		}, &response, strings.NewReader("s")) == nil && response.Success
	})
}

// getsVote asks for a vote, even if the member has a leader.
func (p *peer) getsVote(term uint64, last position) bool {
	return accepted(func() bool {
		var response raft.RequestVoteResponse
		return p.transport.RequestVote("a", "a", &raft.RequestVoteRequest{
			RPCHeader: p.header, Term: term, LastLogTerm: last.term, LastLogIndex: last.index, LeadershipTransfer: true,
		}, &response) == nil && response.Granted
	})
}

// must ends the test if the member has refused a step that only prepares the scenario.
func (m *member) must(ok bool) {
	m.t.Helper()
	if !ok {
		m.t.Fatal("the request was refused")
	}
}
