//go:build linux && !race

package directtcp

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Wrap returns a connection that behaves like c and uses less CPU time, if c is a TCP socket.
//
// Package net tells the scheduler that each read and write may block, although the socket is
// non-blocking. On a busy node, the runtime then keeps handing the goroutines of a thread that is
// sending a message to another thread, and polls for such threads every 20 µs.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok || disabled.Load() {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &directConn{Conn: tcp}
	d.in.init(syscall.SYS_RECVFROM, 0, raw.Read)
	d.out.init(syscall.SYS_SENDTO, syscall.MSG_NOSIGNAL, raw.Write)
	return d
}

// A directConn reads and writes with raw system calls. It still waits in Go's network poller, so
// deadlines and Close work as usual.
type directConn struct {
	net.Conn
	in, out direction
}

// Read implements net.Conn.
func (c *directConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.Conn.Read(b)
	}
	n, err := c.in.transfer(b, 1)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, c.describe("read", err)
}

// Write implements net.Conn.
func (c *directConn) Write(b []byte) (int, error) {
	n, err := c.out.transfer(b, len(b))
	return n, c.describe("write", err)
}

// CloseWrite shuts down the sending side.
func (c *directConn) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

// describe gives an error the form that package net gives it, which net/http inspects.
func (c *directConn) describe(op string, err error) error {
	switch cause := err.(type) {
	case nil:
		return nil
	case *net.OpError:
		err = cause.Err
	case syscall.Errno:
		err = os.NewSyscallError(op, cause)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// A direction is the receiving or the sending half of a socket. It holds the state of the current
// transfer, which would otherwise be allocated for each.
type direction struct {
	trap, flags uintptr
	// run calls attempt until it reports true, and waits for the socket between the calls.
	run func() error

	mu           sync.Mutex
	buf          []byte // this and the following fields are guarded by mu
	done, enough int
	err          error
}

func (d *direction) init(trap, flags uintptr, poll func(func(uintptr) bool) error) {
	attempt := d.attempt
	d.trap, d.flags, d.run = trap, flags, func() error { return poll(attempt) }
}

// transfer moves at least enough bytes from or to b, unless the stream ends or fails.
func (d *direction) transfer(b []byte, enough int) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.buf, d.done, d.enough, d.err = b, 0, enough, nil
	if err := d.run(); err != nil {
		d.err = err
	}
	d.buf = nil
	return d.done, d.err
}

// attempt continues the transfer, and reports false if it has to wait for the socket.
func (d *direction) attempt(fd uintptr) bool {
	for d.done < d.enough {
		rest := d.buf[d.done:]
		n, _, errno := syscall.RawSyscall6(d.trap, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), d.flags, 0, 0)
		switch {
		case errno == syscall.EINTR:
		case errno == syscall.EAGAIN:
			return false
		case errno != 0:
			d.err = errno
			return true
		case n == 0:
			return true
		default:
			d.done += int(n)
		}
	}
	return true
}
