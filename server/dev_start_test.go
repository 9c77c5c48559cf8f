package server

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// A faultyNetwork fails the writes of its outgoing connections while it is down, also on loopback.
type faultyNetwork struct {
	memnet.Machine
	isDown *atomic.Bool
}

func (n faultyNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := n.Machine.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return faultyConn{c, n.isDown}, nil
}

type faultyConn struct {
	net.Conn
	isDown *atomic.Bool
}

func (c faultyConn) Write(p []byte) (int, error) {
	if c.isDown.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// Nodes stay ready for a while after their leases have ended, but cannot serve a read.
func TestDevStartOutlastsTheLossOfItsLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := faultyNetwork{memnet.New(1).Machine(0), new(atomic.Bool)}
		d := &DevConfig{
			Nodes: 3, Listen: "127.0.0.1:9400", Data: memnet.TempDir(t), Account: "123456789012", Clock: memnet.NewClock(),
			Host: cluster.Host{Network: network, DiskSpace: memnet.EmptyDisk},
		}
		c, err := StartDev(t.Context(), d, slog.New(slog.DiscardHandler))
		noError(t, err)
		defer func() { noError(t, c.Stop(t.Context())) }()

		network.isDown.Store(true)
		defer time.AfterFunc(20*time.Second, func() { network.isDown.Store(false) }).Stop()
		time.Sleep(c.Nodes[0].cluster.Status().Lease + 10*time.Millisecond)
		for _, n := range c.Nodes {
			noError(t, n.service.Ready(t.Context()))
		}
		noError(t, c.readRoot(t.Context(), d, devFile{AccessKeyID: c.Root.ID}))
	})
}
