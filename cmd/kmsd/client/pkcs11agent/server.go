// Package pkcs11agent serves signing keys as a PKCS #11 token, in the protocol of p11-kit-client.so.
// That protocol has no specification. The formats here are those of p11-kit 0.24.1 to 0.26.5, on 64-bit systems.
//
// Trust: whoever can connect may sign anything with every key. A connection's memory is bounded.
package pkcs11agent

import (
	"bufio"
	"encoding/binary"
	"io"
	"log/slog"
	"sync"
)

const (
	// maxMessage limits a request, in bytes.
	maxMessage = 64 << 10
	// maxSessions and maxSignatures limit one connection's open sessions and running signatures.
	maxSessions   = 4096
	maxSignatures = 256
	// protocolVersion is the oldest, which every client speaks. It has the functions of PKCS #11 2.40.
	protocolVersion = 0
	// headerSize covers the number that matches a response to its request, and the lengths of the options and the body.
	headerSize = 12
)

// A connection belongs to one process. Its sessions are used only by the goroutine that reads the requests.
type connection struct {
	*Token
	log         *slog.Logger
	sessions    map[uint64]*session
	lastSession uint64

	writeMu sync.Mutex
	out     io.Writer // guarded by writeMu
}

// Serve answers requests until the connection ends. No request makes it return, because the client would not
// connect again. It logs why it refuses one, which the protocol cannot say.
func (t *Token) Serve(conn io.ReadWriter, log *slog.Logger) {
	in := bufio.NewReader(conn)
	if _, err := in.ReadByte(); err != nil { // the client's newest version
		return
	}
	if _, err := conn.Write([]byte{protocolVersion}); err != nil {
		return
	}
	c := &connection{Token: t, log: log, sessions: map[uint64]*session{}, out: conn}
	signers := workers{idle: make(chan func())}
	defer signers.stop()
	for {
		number, body, err := readRequest(in)
		if err != nil {
			return
		}
		if r := c.answer(body); r.later == nil {
			c.send(number, r)
		} else { // a program's threads share the connection, and must not wait for each other
			signers.run(func() { c.send(number, r.later()) })
		}
	}
}

// workers run up to maxSignatures jobs at once. They are kept, because a new goroutine must grow its stack for each call.
type workers struct {
	idle  chan func()
	count int
	all   sync.WaitGroup
}

func (w *workers) run(job func()) {
	select {
	case w.idle <- job:
		return
	default:
	}
	if w.count < maxSignatures {
		w.count++
		w.all.Go(func() {
			for job := range w.idle {
				job()
			}
		})
	}
	w.idle <- job
}

func (w *workers) stop() {
	close(w.idle)
	w.all.Wait()
}

// readRequest skips a request above the limit, and returns a nil body for it.
func readRequest(in io.Reader) (number uint32, body []byte, err error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return 0, nil, err
	}
	r := reader{rest: header[:]}
	number, options, size := r.uint32(), int64(r.uint32()), int64(r.uint32())
	if options+size > maxMessage {
		_, err = io.CopyN(io.Discard, in, options+size)
		return number, nil, err
	}
	body = make([]byte, options+size)
	_, err = io.ReadFull(in, body)
	return number, body[options:], err
}

func (c *connection) answer(body []byte) response {
	if body == nil {
		return c.refuse(ckrDataLenRange, "the request is larger than 64 KiB")
	}
	in := &reader{rest: body}
	id, format := in.uint32(), in.bytes()
	f, ok := functions[id]
	if !ok {
		return c.refuse(ckrFunctionNotSupported, "the agent only finds keys, and signs digests in one step", "function", id)
	}
	if in.failed || string(format) != f.request {
		return c.refuse(ckrArgumentsBad, "the request has an unknown format: check the version of p11-kit", "function", id)
	}
	r := f.serve(c, in)
	if in.failed {
		return c.refuse(ckrArgumentsBad, "the request is incomplete: check the version of p11-kit", "function", id)
	}
	return r.of(id, f.response)
}

func (c *connection) refuse(code uint64, reason string, details ...any) response {
	c.log.Warn("refused a request", append([]any{"reason", reason}, details...)...)
	return failure(code)
}

func (c *connection) send(number uint32, r response) {
	body := append(values(nil).uint32(r.function).bytes([]byte(r.format)), r.values...)
	frame := binary.BigEndian.AppendUint32(nil, number)
	frame = append(values(frame).uint32(0).uint32(uint32(len(body))), body...)
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	_, _ = c.out.Write(frame) // after a failure, the next read fails too
}
