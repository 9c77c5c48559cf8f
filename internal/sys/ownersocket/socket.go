//go:build unix

// Package ownersocket listens on Unix sockets whose file permissions are the only access control.
//
// Trust: other users of the machine can neither connect to such a socket nor replace it.
package ownersocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

const (
	socketMode = 0o600
	// maxSocketPath is the limit on macOS, which is lower than that on Linux.
	maxSocketPath = 103
)

// Listen listens on a Unix socket that only this user and root can open. It replaces a socket that
// an earlier process left behind, but neither a socket in use nor any other file.
func Listen(ctx context.Context, path string) (net.Listener, error) {
	switch {
	case !filepath.IsAbs(path): // this also rules out abstract sockets, which have no permissions
		return nil, fmt.Errorf("the socket's path must be absolute, unlike %q", path)
	case len(path) > maxSocketPath:
		return nil, fmt.Errorf("the socket's path is %d bytes long, and the limit is %d", len(path), maxSocketPath)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("creating the socket's directory: %w", err)
	}
	if err := checkDirectory(filepath.Dir(path)); err != nil {
		return nil, err
	}
	if err := removeStale(path); err != nil {
		return nil, err
	}
	// Linux gives the file the mode that the socket has before it is bound, so that nobody else can
	// connect even for a moment. Other systems rely on the Chmod below.
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), socketMode) })
	}}
	l, err := config.Listen(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// checkDirectory refuses a directory in which another user could put their own socket, and receive
// the clients' requests. The sticky bit does not help while the server is stopped.
func checkDirectory(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	if owner != 0 && owner != os.Geteuid() || info.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("other users can write to %s and replace the socket: put the socket into a directory of its own", dir)
	}
	return nil
}

func removeStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	conn, err := net.Dial("unix", path)
	switch {
	case err == nil:
		return errors.Join(fmt.Errorf("another process is listening on %s", path), conn.Close())
	case !errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("checking the existing socket: %w", err)
	}
	return os.Remove(path)
}
