package cluster_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/gossip"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A silentSocket loses all packets, so that gossip has only its streams.
type silentSocket struct {
	closed chan struct{}
	once   sync.Once
}

func listenSilently(bind string) (gossip.PacketConn, netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(bind)
	return &silentSocket{closed: make(chan struct{})}, at, err
}

func (s *silentSocket) ReadFromUDPAddrPort([]byte) (int, netip.AddrPort, error) {
	<-s.closed
	return 0, netip.AddrPort{}, net.ErrClosed
}

func (*silentSocket) WriteToUDPAddrPort(b []byte, _ netip.AddrPort) (int, error) { return len(b), nil }

func (*silentSocket) LocalAddr() net.Addr { return new(net.UDPAddr) }

func (s *silentSocket) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// simulateMovableCluster is newMovableCluster in virtual time.
func simulateMovableCluster(t *testing.T, adapt ...func(int, *cluster.Config)) *movableCluster {
	t.Helper()
	m := new(movableCluster)
	m.moveAll(7000)
	listen := func(_ int, cfg *cluster.Config) { cfg.Host.ListenPackets = listenSilently }
	m.testCluster = newCluster(t, 3, all(m.configure, listen, all(adapt...)))
	m.ready()
	for i := range m.nodes {
		m.awaitStoredGossipKeys(i)
	}
	return m
}

func (m *movableCluster) awaitStoredGossipKeys(i int) {
	m.t.Helper()
	until(m.t, "the cluster's gossip keys are stored", func() bool {
		count, index, err := m.nodes[i].StoredGossipKeys()
		return err == nil && count > 0 && index == m.nodes[i].Machine().View().GossipKeys().ModIndex
	})
}

// moveAll gives the nodes of a simulated cluster a new port for their next start.
func (m *movableCluster) moveAll(port int) {
	for i := range m.addrs {
		m.addrs[i] = memnet.Addr(i, port)
	}
}

// nameFirst configures the address of node 0 on the others.
func (m *movableCluster) nameFirst() {
	m.hints = [3][]string{1: {m.addrs[0]}, 2: {m.addrs[0]}}
}

// awaitRegistered waits until every node's state has the current addresses.
func (m *movableCluster) awaitRegistered() {
	m.t.Helper()
	for _, n := range m.nodes {
		for i, id := range m.founded.NodeIDs {
			until(m.t, "the state has the new addresses", func() bool {
				r, ok := n.Machine().View().Node(id)
				return ok && r.Address == m.addrs[i]
			})
		}
	}
}

// blockPeersFiles makes writes to every node's peers.json fail until unblock is called.
func (m *movableCluster) blockPeersFiles() (unblock func()) {
	each := func(do func(path string) error) {
		for _, dir := range m.dirs {
			if err := do(filepath.Join(dir, "peers.json")); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	each(func(path string) error { return errors.Join(os.Rename(path, path+".old"), os.Mkdir(path, 0o700)) })
	return func() {
		each(func(path string) error { return errors.Join(os.Remove(path), os.Rename(path+".old", path)) })
	}
}

// The nodes stop before their next attempt to write peers.json. Their log has the new addresses, but they
// cannot apply it without a leader.
func TestStoppingNodeStoresNewAddresses(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		m := simulateMovableCluster(t)
		m.stopAll()
		m.moveAll(7001)
		m.nameFirst()
		m.startAll()
		unblock := m.blockPeersFiles()
		m.ready()
		m.awaitRegistered()
		unblock()
		m.stopAll()
		m.hints = [3][]string{}
		m.startAll()
		m.ready()
	})
}

func TestMovedMembersAreFoundWithoutGossipKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := simulateMovableCluster(t)
		m.stopAll()
		if err := os.RemoveAll(filepath.Join(m.dirs[0], "gossip.keys")); err != nil {
			t.Fatal(err)
		}
		m.moveAll(7001)
		m.nameFirst()
		m.startAll()
		m.ready()
		m.awaitStoredGossipKeys(0)
	})
}

// Node 0 moved after the last snapshot, so only peers.json has its address when the others move.
func TestGossipUsesAddressesNewerThanSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		holdElections := false
		m := simulateMovableCluster(t, func(_ int, cfg *cluster.Config) {
			if holdElections {
				cfg.SetTune(func(r *raft.Config) { r.HeartbeatTimeout, r.ElectionTimeout = time.Hour, time.Hour })
			}
		})
		for _, n := range m.nodes {
			if err := n.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		m.stop(0)
		m.addrs[0] = memnet.Addr(0, 7001)
		m.start(0)
		m.ready()
		m.awaitRegistered()
		m.stopAll()
		m.moveAll(7001)
		holdElections = true
		m.startAll()
		for i := 1; i < len(m.nodes); i++ {
			until(t, "node 0 learns the new address", func() bool { return m.nodes[0].GossipAddr(m.founded.NodeIDs[i]) == m.addrs[i] })
		}
	})
}

func TestLogExplainsFailedDiscovery(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		log := new(trace)
		m := simulateMovableCluster(t, func(i int, cfg *cluster.Config) {
			if i == 0 {
				cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
			}
		})
		warnings := func() (lines []string) {
			for line := range strings.Lines(log.last(len(log.lines))) {
				if strings.Contains(line, "cluster.peers") {
					lines = append(lines, line)
				}
			}
			return lines
		}
		m.stop(2)
		time.Sleep(40 * time.Second)
		if got := warnings(); len(got) != 0 {
			t.Fatalf("a node with a leader logged %q", got)
		}

		m.stopAll()
		mistyped := memnet.Addr(1, 7010)
		want := []string{m.addrs[1], m.addrs[2], mistyped, "connection refused"}
		m.moveAll(7001)
		m.hints[0] = []string{mistyped}
		m.startAll()
		time.Sleep(time.Minute)
		got := warnings()
		if len(got) != 1 {
			t.Fatalf("want one warning in a minute, got %q", got)
		}
		for _, text := range want {
			if !strings.Contains(got[0], text) {
				t.Errorf("the warning lacks %q: %s", text, got[0])
			}
		}
	})
}

// Without a leader, node 0 has only its snapshot, which lacks the new address of node 1.
func TestStoppingNodeStoresNoOlderAddresses(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := simulateMovableCluster(t)
		if err := m.nodes[0].Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		m.stop(1)
		m.addrs[1] = memnet.Addr(1, 7001)
		m.start(1)
		m.ready()
		m.awaitRegistered()
		m.stopAll()
		read := func() string {
			text, err := os.ReadFile(filepath.Join(m.dirs[0], "peers.json"))
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
		before := read()
		m.start(0)
		m.stop(0)
		if after := read(); after != before {
			t.Errorf("got %s, want %s", after, before)
		}
	})
}
