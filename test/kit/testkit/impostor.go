package testkit

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// An Impostor listens on a member's address and presents a certificate to every client.
type Impostor struct {
	l    net.Listener
	work sync.WaitGroup

	mu   sync.Mutex
	seen map[string]HandshakeCounts // guarded by mu; by protocol
	open map[net.Conn]bool          // guarded by mu; nil once closed
}

// A HandshakeCounts counts the clients that rejected and accepted the Impostor.
type HandshakeCounts struct {
	// Refused clients disconnected after seeing the certificate. Trusted clients sent data.
	Refused, Trusted int
}

// Impersonate listens at addr. It waits for the previous listener to disappear, which a child process
// of another test shares between fork and exec.
func (p *PeerCredentials) Impersonate(ctx context.Context, addr string) (*Impostor, error) {
	var l net.Listener
	var err error
	Eventually(func() bool {
		l, err = (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		return !errors.Is(err, syscall.EADDRINUSE)
	})
	if err != nil {
		return nil, err
	}
	i := &Impostor{l: l, seen: map[string]HandshakeCounts{}, open: map[net.Conn]bool{}}
	i.work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			i.work.Go(func() { i.receive(c, p.server()) })
		}
	})
	return i, nil
}

// Seen returns the counts for the clients of a protocol.
func (i *Impostor) Seen(protocol string) HandshakeCounts {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.seen[protocol]
}

// Close stops listening and ends all connections.
func (i *Impostor) Close() {
	_ = i.l.Close()
	i.mu.Lock()
	for c := range i.open {
		_ = c.Close()
	}
	i.open = nil
	i.mu.Unlock()
	i.work.Wait()
}

// receive accepts any peer, and records whether it sends data.
func (i *Impostor) receive(raw net.Conn, server *tls.Config) {
	defer raw.Close()
	if !i.enter(raw) {
		return
	}
	_ = raw.SetDeadline(time.Now().Add(exchangeTimeout)) // fails only on a closed connection
	protocol := ""
	cfg := server.Clone()
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if len(hello.SupportedProtos) == 1 {
			protocol = hello.SupportedProtos[0]
		}
		return server, nil
	}
	c := tls.Server(raw, cfg)
	err := c.Handshake()
	if err == nil {
		_, err = io.ReadFull(c, make([]byte, 1))
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	r := i.seen[protocol]
	switch {
	case err == nil:
		r.Trusted++
	case errors.Is(markRejected(err), ErrRejected):
		r.Refused++
	}
	i.seen[protocol] = r
}

func (i *Impostor) enter(c net.Conn) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.open == nil {
		return false
	}
	i.open[c] = true
	return true
}
