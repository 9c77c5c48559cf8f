package peernet_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

const (
	clusterID = "cccccccc-0000-4000-8000-000000000000"
	nodeID    = "aaaaaaaa-0000-4000-8000-000000000000"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// connect returns both ends of a connection from a port to itself.
func connect(t *testing.T) []net.Conn {
	ca := must(trust.NewAuthority(clusterID, time.Now()))
	key := must(trust.NewKey())
	cert := must(ca.Issue(nodeID, &key.PublicKey, time.Now()))
	credentials := must(trust.NewCredentials(cert, key, trust.EncodeBundle([][]byte{ca.Certificate()})))
	accept := func(string, [32]byte) bool { return true }
	port := must(peernet.Listen(peernet.Config{
		NodeID: nodeID, ListenAddr: ":9500", Network: memnet.New(1).Machine(0), Gossip: true,
		Logger: slog.New(slog.DiscardHandler), Wall: time.Now, Boot: func() time.Duration { return 0 },
		Credentials: func() *trust.Credentials { return credentials }, Accept: accept, Member: accept,
	}))
	port.Start()
	t.Cleanup(func() { _ = port.Close() })
	dialed := must(port.DialAnybody(t.Context(), port.Addr().String()))
	return []net.Conn{dialed, <-port.Gossip()}
}

func TestLateWriteDoesNotLookLikeCorruption(t *testing.T) {
	t.Parallel()
	for late := range 2 {
		synctest.Test(t, func(t *testing.T) {
			ends := connect(t)
			_ = ends[late].SetWriteDeadline(time.Now().Add(-time.Second))
			if _, err := ends[late].Write([]byte("late")); err == nil {
				t.Fatal("a write after the deadline succeeded")
			}
			_ = ends[late].Close()
			if _, err := ends[1-late].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("the peer of end %d got %v, want EOF", late, err)
			}
		})
	}
}
