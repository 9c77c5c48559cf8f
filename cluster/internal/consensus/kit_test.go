package consensus_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// timeout is Raft's heartbeat and election timeout.
const timeout = 500 * time.Millisecond

// compare runs a scenario with the plain library, where it must show a fault, and with the corrections.
func compare(t *testing.T, faulty func(*member) bool) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			if !faulty(newMember(t, false)) {
				t.Error("the library no longer has this fault: remove the correction")
			}
		})
	})
	t.Run("corrected", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			if faulty(newMember(t, true)) {
				t.Error("the correction has no effect")
			}
		})
	})
}

// A member is the Raft "a". The test plays the voters "b" and "c".
type member struct {
	*raft.Raft
	t         *testing.T
	corrected bool
	node      *consensus.Raft // nil for the plain library
	b, c      *peer
	network   *memnet.Network
	transport consensus.Transport
	disk      *disk
	snapshots *raft.InmemSnapshotStore
	failed    atomic.Bool
	stop      func()

	// These are set before start.
	unverified   bool
	keepsLeading bool // after a failure
	noSpace      error
}

func newMember(t *testing.T, corrected bool) *member {
	m := &member{t: t, corrected: corrected, network: memnet.New(1), snapshots: raft.NewInmemSnapshotStore()}
	m.disk = &disk{InmemStore: raft.NewInmemStore(), m: m}
	m.b, m.c = newPeer(m, "b"), newPeer(m, "c")
	m.check(m.disk.SetUint64([]byte(consensus.VarTerm), 1))
	m.configure("a", "b", "c")
	return m
}

func (m *member) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func configuration(voters ...string) (c raft.Configuration) {
	for _, id := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// configure sets the first entry of the log.
func (m *member) configure(voters ...string) {
	m.check(m.disk.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration(voters...))}))
}

// storeSnapshot adds a snapshot before the start.
func (m *member) storeSnapshot(last position) {
	sink, err := m.snapshots.Create(1, last.index, last.term, configuration("a", "b", "c"), 1, m.b.transport)
	m.check(err)
	m.check(sink.Close())
}

func (m *member) start() {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "a", io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	network := listen(m, "a", m.corrected)
	if m.corrected {
		m.startCorrected(config, network)
	} else {
		var err error
		m.transport = network
		m.Raft, err = raft.NewRaft(config, emptyState{}, m.disk, m.disk, m.snapshots, network)
		m.check(err)
		m.stop = sync.OnceFunc(func() { m.check(errors.Join(network.Close(), m.Shutdown().Error())) })
	}
	m.t.Cleanup(m.stop)
}

func (m *member) startCorrected(config *raft.Config, network *transport) {
	ctx, cancel := context.WithCancel(m.t.Context())
	verified := make(chan struct{})
	m.transport = consensus.Serial(network)
	var started atomic.Pointer[consensus.Raft]
	node, err := consensus.Start(ctx, consensus.Config{
		Raft: config, FSM: emptyState{}, Log: m.disk, Vars: m.disk, Snapshots: m.snapshots, Transport: m.transport,
		Logger: slog.New(slog.DiscardHandler), Founding: true, Verified: verified, Boot: memnet.NewClock().Boot,
		DeleteEntries: m.disk.DeleteRange, Fail: m.fail,
		Failed:        func() bool { return m.failed.Load() && !m.keepsLeading },
		OthersApplied: func() uint64 { return 0 },
		Applied: func() uint64 {
			if n := started.Load(); n != nil {
				return n.AppliedIndex()
			}
			return 0
		},
		Gate:         openGate{},
		HasJournal:   func() bool { return false },
		CheckInstall: func() error { return nil },
		CheckSend:    func(string, int64) error { return m.noSpace },
		Receiving:    func(*raft.InstallSnapshotRequest) {},
		Unresponsive: func(time.Duration) {},
	})
	m.check(err)
	started.Store(node)
	m.node, m.Raft = node, node.Raft
	m.stop = sync.OnceFunc(func() {
		cancel()
		m.check(node.Stop(network))
	})
	if !m.unverified {
		close(verified)
	}
}

func (m *member) fail(error) { m.failed.Store(true) }

// lead starts the member and waits until it has been elected.
func (m *member) lead() {
	m.start()
	time.Sleep(4 * timeout)
	m.check(m.write())
}

func (m *member) write() error { return m.Apply(nil, 0).Error() }

// hang blocks until the test ends.
func (m *member) hang() { <-m.t.Context().Done() }

type emptyState struct{}

func (emptyState) Apply(*raft.Log) any                 { return nil }
func (emptyState) ApplyBatch(l []*raft.Log) []any      { return make([]any, len(l)) }
func (emptyState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (emptyState) Restore(io.ReadCloser) error         { return nil }

// A disk is a store whose writes a test can delay or fail.
type disk struct {
	*raft.InmemStore
	m         *member
	monotonic bool
	hook      atomic.Pointer[func(value string) error]
}

// onWrite sets a function that precedes each write. It gets the value of a variable that holds text.
func (d *disk) onWrite(f func(value string) error) { d.hook.Store(&f) }

func (d *disk) write(value []byte, store func() error) error {
	if f := d.hook.Load(); f != nil {
		if err := (*f)(string(value)); err != nil {
			return err
		}
	}
	return store()
}

func (d *disk) IsMonotonic() bool { return d.monotonic }

func (d *disk) StoreLogs(logs []*raft.Log) error {
	return d.write(nil, func() error { return d.InmemStore.StoreLogs(logs) })
}

func (d *disk) Set(name, value []byte) error {
	return d.write(value, func() error { return d.InmemStore.Set(name, value) })
}

func (d *disk) SetUint64(name []byte, value uint64) error {
	if d.m.corrected {
		if err := consensus.ClearCandidate(d, name); err != nil {
			return err
		}
	}
	return d.write(nil, func() error { return d.InmemStore.SetUint64(name, value) })
}

func (d *disk) has(index uint64) bool { return d.GetLog(index, new(raft.Log)) == nil }

// An openGate lets every member pass. The tests of package cluster cover the real one.
type openGate struct{}

func (openGate) Admit(context.Context, string, uint64) (uint64, error) { return 0, nil }
func (openGate) Revoke(string)                                         {}
func (openGate) AcceptUngated(string) error                            { return nil }
func (openGate) Accept(uint64) error                                   { return nil }
func (openGate) IsForked(string) bool                                  { return false }
