package fastpath

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

// A conn serves an HTTP/1.1 connection in place of net/http, for as long as it carries only
// eligible calls in their usual form. It uses the same handler, for which it acts as both the
// request body and the http.ResponseWriter. One goroutine owns it; only raw and idle are shared.
type conn struct {
	raw net.Conn
	cfg *Config
	// idle is set between requests. The goroutine that swaps it to false owns the connection and
	// may use or close it.
	idle atomic.Bool
	in   *bufio.Reader
	head head
	left int64 // unread bytes of the body

	header    http.Header
	status    int
	body, out []byte
	// second is when date and the connection's deadlines were last set, in Unix seconds.
	second int64
	date   []byte
}

// serve handles calls, using first as the template for their requests, until the connection must be
// closed or stopped is set. It reports true if net/http must handle the next request, none of which
// has been consumed.
func (c *conn) serve(ctx context.Context, first *http.Request, stopped *atomic.Bool) bool {
	c.head, c.header = head{eligible: c.cfg.Eligible, host: first.Host, header: http.Header{}}, http.Header{}
	r := first.WithContext(ctx)
	r.Header, r.Body = c.head.header, io.NopCloser(c)
	c.refreshTime()
	for {
		c.idle.Store(true)
		if stopped.Load() {
			return false
		}
		// Wait for more than one byte, because net/http may have read one byte ahead before the
		// fast path took over.
		if _, err := c.in.Peek(len("POST")); err != nil {
			return false
		}
		owned := c.idle.Swap(false)
		if !owned { // Stop has claimed the connection
			return false
		}
		arrived, _ := c.in.Peek(c.in.Buffered())      // neither this nor Discard can fail
		if arrived[0] == '\r' || arrived[0] == '\n' { // some clients send CRLF after a body (RFC 9112, §2.2)
			_, _ = c.in.Discard(1)
			continue
		}
		size := c.head.parse(arrived)
		if size == 0 {
			return true
		}
		_, _ = c.in.Discard(size)
		r.ContentLength, c.left = c.head.length, c.head.length
		clear(c.header)
		c.cfg.Handler.ServeHTTP(c, r)
		err := c.send()
		if err != nil || c.left > 0 || c.header["Connection"] != nil {
			return false
		}
	}
}

// Read reads the request's body.
func (c *conn) Read(b []byte) (int, error) {
	if c.left == 0 {
		return 0, io.EOF
	}
	n, err := c.in.Read(b[:min(int64(len(b)), c.left)])
	c.left -= int64(n)
	if err == io.EOF && c.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// SetReadDeadline bounds the wait for the body, unless all of it has arrived.
func (c *conn) SetReadDeadline(t time.Time) error {
	if c.left <= int64(c.in.Buffered()) {
		return nil
	}
	c.second = 0
	return c.raw.SetReadDeadline(t)
}

// IsClientGone reports whether the client of a request has disconnected. The handler may call it once it has
// read the body. The fast path does not watch its connections as net/http does, so this takes a millisecond there.
func IsClientGone(w http.ResponseWriter, r *http.Request) bool {
	c, ok := w.(*conn)
	if !ok {
		return r.Context().Err() != nil
	}
	c.second = 0
	_ = c.raw.SetReadDeadline(time.Now().Add(time.Millisecond)) // a closed connection is reported by the read
	_, err := c.in.Peek(1)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// Header, WriteHeader and Write implement http.ResponseWriter. The handler must set the status and
// Content-Length.
func (c *conn) Header() http.Header    { return c.header }
func (c *conn) WriteHeader(status int) { c.status = status }
func (c *conn) Write(b []byte) (int, error) {
	c.body = append(c.body, b...)
	return len(b), nil
}

// send writes the response and then wipes the buffers, which may contain plaintext.
func (c *conn) send() error {
	c.refreshTime()
	out := strconv.AppendInt(append(c.out[:0], "HTTP/1.1 "...), int64(c.status), 10)
	out = append(append(out, ' '), http.StatusText(c.status)...)
	for name, values := range c.header {
		for _, value := range values {
			out = append(append(out, "\r\n"...), name...)
			out = append(append(out, ": "...), value...)
		}
	}
	out = append(append(out, "\r\nDate: "...), c.date...)
	out = append(append(out, "\r\n\r\n"...), c.body...)
	_, err := c.raw.Write(out)
	clear(out)
	clear(c.body)
	c.out, c.body = out, c.body[:0]
	if len(out) > maxBody {
		c.out, c.body = nil, nil // keep an idle connection's memory small
	}
	return err
}

// refreshTime updates the Date header and the deadlines, at most once a second.
func (c *conn) refreshTime() {
	if now := time.Now(); now.Unix() != c.second {
		c.second = now.Unix()
		c.date = now.UTC().AppendFormat(c.date[:0], http.TimeFormat)
		_ = c.raw.SetReadDeadline(now.Add(c.cfg.IdleTimeout)) // a closed connection is reported by its next use
		_ = c.raw.SetWriteDeadline(now.Add(c.cfg.WriteTimeout))
	}
}
