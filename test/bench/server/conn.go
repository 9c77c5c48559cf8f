package main

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"
)

// A connection sends prepared HTTP/1.1 requests and parses only the status and body of a response,
// because the caller shares the CPUs with the server that it measures.
type connection struct {
	net.Conn
	buf []byte
}

func dial(address string, secure *tls.Config) (*connection, error) {
	return dialFrom(nil, address, secure)
}

// dialFrom is like dial, with a local address unless that is nil.
func dialFrom(local net.Addr, address string, secure *tls.Config) (*connection, error) {
	d := &net.Dialer{Timeout: 5 * time.Second, LocalAddr: local}
	c, err := d.Dial("tcp", address)
	if err == nil && secure != nil {
		t := tls.Client(c, secure)
		if err = t.Handshake(); err != nil {
			err = errors.Join(err, c.Close())
		}
		c = t
	}
	if err != nil {
		return nil, err
	}
	return &connection{c, make([]byte, 0, 32<<10)}, nil
}

func (c *connection) close() { _ = c.Close() } // nothing is in flight

// answerTime is the timeout for one call.
const answerTime = 30 * time.Second

// ask sends a request and returns the body of a successful response, which is valid until the next
// ask. All responses of kmsd and of the floor have a Content-Length.
func (c *connection) ask(request []byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(answerTime)); err != nil {
		return nil, err
	}
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	c.buf = c.buf[:0]
	var head int
	for {
		if err := c.more(); err != nil {
			return nil, err
		}
		if head = bytes.Index(c.buf, []byte("\r\n\r\n")); head >= 0 {
			break
		}
	}
	length, err := contentLength(c.buf[:head+2])
	if err != nil {
		return nil, err
	}
	for len(c.buf) < head+4+length {
		if err := c.more(); err != nil {
			return nil, err
		}
	}
	body := c.buf[head+4:]
	if !bytes.HasPrefix(c.buf, []byte("HTTP/1.1 200 ")) {
		return nil, fmt.Errorf("%s: %.300s", c.buf[:bytes.IndexByte(c.buf, '\r')], body)
	}
	return body, nil
}

// more reads the data that has arrived.
func (c *connection) more() error {
	if len(c.buf) == cap(c.buf) {
		c.buf = append(make([]byte, 0, 2*cap(c.buf)), c.buf...)
	}
	n, err := c.Read(c.buf[len(c.buf):cap(c.buf)])
	c.buf = c.buf[:len(c.buf)+n]
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}

func contentLength(head []byte) (int, error) {
	const name = "\r\nContent-Length: "
	_, rest, ok := bytes.Cut(head, []byte(name))
	if !ok {
		return 0, errors.New("the answer has no Content-Length")
	}
	value, _, _ := bytes.Cut(rest, []byte("\r"))
	return strconv.Atoi(string(value))
}

// requests returns the next request of a connection.
type requests func() ([]byte, error)

// cycle repeats prepared requests. Connections with different numbers start at different places.
func cycle(prepared [][]byte, number int) requests {
	next := number * 7
	return func() ([]byte, error) {
		next++
		return prepared[next%len(prepared)], nil
	}
}

// A leanCaller sends requests over one connection.
type leanCaller struct {
	*connection
	next requests
}

func (c *leanCaller) call() error {
	request, err := c.next()
	if err == nil {
		_, err = c.ask(request)
	}
	return err
}
