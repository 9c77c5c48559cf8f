package directtcp

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

// tcpPair returns the server's and the client's end of a loopback connection.
func tcpPair(t *testing.T) (server net.Conn, client *net.TCPConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	accepted, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	if err := accepted.SetWriteBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	return Wrap(accepted), client
}

// TestTransfersEverything has more data echoed than the sockets' buffers hold.
func TestTransfersEverything(t *testing.T) {
	t.Parallel()
	server, client := tcpPair(t)
	sent := make([]byte, 2<<20)
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		io.Copy(client, struct{ io.Reader }{client})
		client.CloseWrite()
	}()
	written := make(chan error, 1)
	go func() {
		_, err := server.Write(sent)
		written <- errors.Join(err, server.(interface{ CloseWrite() error }).CloseWrite())
	}()
	got, err := io.ReadAll(server)
	if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came back: %v", len(got), len(sent), err)
	}
}

// TestFailsLikePackageNet checks the errors by which net/http tells timeouts and closed
// connections from bad requests.
func TestFailsLikePackageNet(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cause       func(server net.Conn, client *net.TCPConn)
		read, write error
	}{
		"deadline": {func(s net.Conn, _ *net.TCPConn) { s.SetDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		"closed":   {func(s net.Conn, _ *net.TCPConn) { s.Close() }, net.ErrClosed, net.ErrClosed},
		"reset":    {func(_ net.Conn, c *net.TCPConn) { _ = errors.Join(c.SetLinger(0), c.Close()) }, syscall.ECONNRESET, syscall.EPIPE},
	} {
		t.Run(name, func(t *testing.T) {
			server, client := tcpPair(t)
			var cause sync.WaitGroup
			cause.Go(func() { tt.cause(server, client) })
			n, err := server.Read(make([]byte, 1))
			cause.Wait()
			checkOpError(t, n, err, "read", tt.read)
			n, err = server.Write([]byte{1})
			checkOpError(t, n, err, "write", tt.write)
		})
	}
}

func checkOpError(t *testing.T, n int, err error, op string, want error) {
	t.Helper()
	got, ok := err.(*net.OpError)
	if n != 0 || !ok || got.Op != op || !errors.Is(err, want) || got.Timeout() != (want == os.ErrDeadlineExceeded) {
		t.Errorf("%s: %d bytes and %#v, want %v", op, n, err, want)
	}
}
