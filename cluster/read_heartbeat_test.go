package cluster_test

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
)

// A slowNetwork delays the first read of each accepted connection by a second, like a machine that
// is too busy for handshakes.
type slowNetwork struct{ peernet.Network }

func (n slowNetwork) Listen(addr string) (net.Listener, error) {
	l, err := n.Network.Listen(addr)
	return slowListener{l}, err
}

type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return slowConn{c, sync.OnceFunc(func() { time.Sleep(time.Second) })}, err
}

type slowConn struct {
	net.Conn
	delay func()
}

func (c slowConn) Read(b []byte) (int, error) {
	c.delay()
	return c.Conn.Read(b)
}

// Lease heartbeats get through once connections exist, even if handshakes take longer than the
// heartbeat timeout.
func TestHeartbeatsAfterSlowHandshakes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.SetTune(relaxedTimeouts)
			cfg.Host.Network = slowNetwork{cfg.Host.Network}
		})
		c.ready()
		c.forward(1)
		c.wantEqual()
	})
}

// If Raft reaches the members but lease heartbeats do not, another node soon becomes the leader.
func TestLeaderWhoseHeartbeatsAreLost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.Host.RaftTransport = net.transport })
		c.ready()
		lead, others := c.split()
		c.isolate(lead, true) // from what does not go through Raft
		until(t, "another node leads and serves", func() bool { return c.leader() != lead })
		c.forward(others[0])
		c.isolate(lead, false)
		c.ready()
		c.wantEqual()
	})
}
