package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/gorilla/mux"
)

const (
	// socketMode lets only the user of this process, and root, connect.
	socketMode = 0o600
	// maxSocketPath is the longest path that every system takes, in bytes (macOS: 104 with
	// a final zero).
	maxSocketPath = 103
	// maxSocketConnections bounds the socket's connections. They are counted separately from the
	// API listeners', so that a flood there does not lock the operator out.
	maxSocketConnections = 64
	// maxSocketMemory bounds the memory of the socket's requests, in bytes.
	maxSocketMemory = 16 << 20
)

// ListenAdmin listens on a Unix socket that only this user and root can open. The mode is set just
// after the socket is created, so other users must have no access to the directory either. A socket
// left by an earlier process is replaced; the caller holds the directory's lock. Any other file at
// the path is an error, and so is a path of more than 103 bytes.
func ListenAdmin(path string) (*net.UnixListener, error) {
	if len(path) > maxSocketPath {
		return nil, fmt.Errorf("the path of the admin socket is %d bytes long, and the limit is %d: choose a shorter data directory", len(path), maxSocketPath)
	}
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("looking for an old admin socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return nil, fmt.Errorf("cannot create the admin socket: %s exists and is not a socket", path)
	default:
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("removing an old admin socket: %w", err)
		}
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("listening on the admin socket: %w", err)
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(fmt.Errorf("setting the permissions of the admin socket: %w", err), l.Close())
	}
	return l, nil
}

// newSocketServer makes the HTTP server of the admin socket. It serves the admin API and
// health, and no AWS API.
func (s *Server) newSocketServer() *http.Server {
	r := mux.NewRouter().SkipClean(true)
	s.handleAdmin(r)
	s.handleRest(r)
	return &http.Server{
		Handler:                      r,
		ReadHeaderTimeout:            headerTimeout,
		WriteTimeout:                 headerTimeout + bodyTimeout + adminTimeout + s.cfg.Drain,
		IdleTimeout:                  idleTimeout,
		MaxHeaderBytes:               maxHeader,
		ErrorLog:                     slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
		DisableGeneralOptionsHandler: true,
		ConnContext:                  s.withPeer,
	}
}

// ServeAdmin serves the admin API and health checks on a socket from ListenAdmin until Shutdown,
// and then returns nil. It returns an error if it stops for any other reason. It closes l, which
// removes the socket. Config.Admin must be set.
func (s *Server) ServeAdmin(l *net.UnixListener) error { return s.ServeAdminListener(l) }

// ServeAdminListener is ServeAdmin for any listener, such as a simulated one. A caller needs no
// credentials if its connection is a *net.UnixConn or has the method PeerUID() (uint32, error).
func (s *Server) ServeAdminListener(l net.Listener) error {
	if s.cfg.Admin == nil {
		return errors.Join(errors.New("httpapi: Config lacks Admin"), l.Close())
	}
	err := s.socket.Serve(newConnections(maxSocketConnections, newMemory(maxSocketMemory, 100)).listen(l))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// peerKey is the context key for the uid of a connection's peer.
type peerKey struct{}

// withPeer adds the uid of the process at the other end of the socket. If the kernel does not
// report it, calls need a signature.
func (s *Server) withPeer(ctx context.Context, c net.Conn) context.Context {
	ctx = withConnection(ctx, c)
	if counted := connectionOf(c); counted != nil {
		c = counted.Conn
	}
	var uid uint32
	var err error
	switch c := c.(type) {
	case *net.UnixConn:
		uid, err = peerUID(c)
	case interface{ PeerUID() (uint32, error) }:
		uid, err = c.PeerUID()
	default:
		return ctx
	}
	if err != nil {
		s.cfg.Logger.Error("the peer of the admin socket is not known", "error", err)
		return ctx
	}
	return context.WithValue(ctx, peerKey{}, uid)
}

// peerOf returns the uid at the other end of the admin socket, and whether the
// request came over it.
func peerOf(ctx context.Context) (uint32, bool) {
	uid, ok := ctx.Value(peerKey{}).(uint32)
	return uid, ok
}
