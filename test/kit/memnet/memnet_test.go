package memnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/memnet"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestCarriesHTTP(t *testing.T) {
	for _, addr := range []string{":0", "0.0.0.0:80", "localhost:0", "[::1]:80", "kms.example:80"} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New(1)
			l := must(network.Machine(0).Listen(addr))
			if _, err := network.Machine(0).Listen(l.Addr().String()); !errors.Is(err, syscall.EADDRINUSE) {
				t.Errorf("%s: a second listener: %v", addr, err)
			}
			server := &http.Server{Handler: http.NotFoundHandler()}
			go func() { _ = server.Serve(l) }()
			defer server.Close()
			client := http.Client{Transport: &http.Transport{DialContext: network.Machine(1).DialContext}}
			defer client.CloseIdleConnections()
			reply := must(client.Get("http://" + l.Addr().String()))
			defer reply.Body.Close()
			if reply.StatusCode != http.StatusNotFound {
				t.Errorf("%s: %s", addr, reply.Status)
			}
		})
	}
}

// connect sends hello from machine 1 to machine 0, and returns machine 0's end.
func connect(t *testing.T, network *memnet.Network, l net.Listener, hello string) net.Conn {
	client := must(network.Machine(1).Dial(t.Context(), l.Addr().String()))
	must(io.WriteString(client, hello))
	return must(l.Accept())
}

func readOne(c net.Conn) error {
	if err := c.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestCutDelaysOnlyItsRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1, "raft", "rpc")
		l := must(network.Machine(0).Listen(":1"))
		route := memnet.Route{From: 1, To: 0, Protocol: "raft"}
		network.Cut(route)
		blocked, open := connect(t, network, l, "raft"), connect(t, network, l, "rpc")
		if err := readOne(open); err != nil {
			t.Errorf("another protocol: %v", err)
		}
		if err := readOne(blocked); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("during the cut: %v", err)
		}
		network.Restore(route)
		if err := readOne(blocked); err != nil {
			t.Errorf("after the cut: %v", err)
		}
	})
}

func TestIsolatedMachineIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		l := must(network.Machine(0).Listen(":1"))
		network.Cut(memnet.Around(0)...)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := network.Machine(1).Dial(ctx, memnet.Addr(0, 1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("during the cut: %v", err)
		}
		network.Heal()
		server := connect(t, network, l, "hello")
		network.Disconnect(1, true)
		if err := readOne(server); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("after the peer was killed: %v", err)
		}
	})
}
