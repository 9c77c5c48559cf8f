package testkit

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// exchangeTimeout limits each exchange with a peer.
const exchangeTimeout = 30 * time.Second

// ErrRejected is returned when a peer was reached but closed the connection without serving
// anything.
var ErrRejected = errors.New("the peer ends the connection")

// A PeerConn is a client connection to a member's cluster port.
type PeerConn struct{ c *tls.Conn }

// DialMember connects to a node's cluster port at addr with one of the MemberProtocols, sends a request
// without side effects, and returns when the peer responds. The error is ErrRejected if the peer
// closed the connection instead. Any other error leaves open whether the peer accepts the
// credentials.
func (p *PeerCredentials) DialMember(ctx context.Context, protocol, addr, clusterID, nodeID string) (*PeerConn, error) {
	g, err := dial(ctx, p.client(protocol), addr)
	if err != nil {
		return nil, err
	}
	// With TLS 1.3 a client learns only by an answer that its certificate is accepted
	// (RFC 8446, section 4.4).
	if err := g.Ask(probeMessage(protocol, clusterID, nodeID)); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

func dial(ctx context.Context, cfg *tls.Config, addr string) (*PeerConn, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	raw, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := tls.Client(raw, cfg)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, markRejected(err)
	}
	return &PeerConn{c}, nil
}

// Ask sends a message and waits for the first byte of the response. The rest stays unread.
func (g *PeerConn) Ask(message []byte) error {
	if err := g.c.SetDeadline(time.Now().Add(exchangeTimeout)); err != nil {
		return err
	}
	_, unsent := g.c.Write(message) // if the peer has closed the connection, the read fails too
	_, err := io.ReadFull(g.c, make([]byte, 1))
	if err != nil {
		return markRejected(errors.Join(err, unsent))
	}
	return nil
}

// FinishReply reads the rest of a reply over kmsd-rpc/1, so that the next one can be
// read.
func (g *PeerConn) FinishReply() error {
	rest := make([]byte, 3) // of the length, of which Ask has read the first byte
	if _, err := io.ReadFull(g.c, rest); err != nil {
		return markRejected(err)
	}
	length := int64(rest[0])<<16 | int64(rest[1])<<8 | int64(rest[2])
	_, err := io.CopyN(io.Discard, g.c, length)
	return err
}

// AwaitClose waits until the peer closes the connection. Anything else is an error.
func (g *PeerConn) AwaitClose() error {
	if err := g.c.SetDeadline(time.Now().Add(exchangeTimeout)); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, g.c)
	if err == nil || errors.Is(markRejected(err), ErrRejected) {
		return nil
	}
	return err
}

// Close ends the connection.
func (g *PeerConn) Close() { _ = g.c.NetConn().Close() }

// markRejected wraps ErrRejected around errors that mean that the peer closed the connection, with
// or without a TLS alert.
func markRejected(err error) error {
	var op *net.OpError
	alert := errors.As(err, &op) && op.Op == "remote error"
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		alert = alert || errors.Is(err, end)
	}
	if alert {
		return fmt.Errorf("%w: %w", ErrRejected, err)
	}
	return err
}

// probeMessage returns a message of the protocol that a member responds to.
func probeMessage(protocol, clusterID, nodeID string) []byte {
	switch protocol {
	case ProtocolRaft: // AppendEntries (0) with the obsolete term 0
		return append([]byte{0}, msgpack("ProtocolVersion", 3, "Term", 0)...)
	case ProtocolGossip: // memberlist's label (244), and its ping (0)
		label := append([]byte{244, byte(len(clusterID))}, clusterID...)
		return append(append(label, 0), msgpack("SeqNo", 1, "Node", nodeID)...)
	default: // an empty lease heartbeat (1) with a 4 s timeout
		return rpcFrame(1, nil)
	}
}

// Length returns the length prefix of a kmsd-rpc/1 or kmsd-join/1 message.
func Length(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

// rpcFrame is a request of kmsd-rpc/1.
func rpcFrame(kind byte, body []byte) []byte {
	out := append(Length(uint32(5+len(body))), kind)
	return append(binary.BigEndian.AppendUint32(out, 4000), body...)
}

// msgpack encodes a map of pairs: a name, and a small number or a text of less than
// 256 bytes.
func msgpack(pairs ...any) []byte {
	out := []byte{0x80 | byte(len(pairs)/2)}
	for _, v := range pairs {
		switch v := v.(type) {
		case int:
			out = append(out, byte(v))
		case string:
			if len(v) < 32 {
				out = append(out, 0xa0|byte(len(v)))
			} else {
				out = append(out, 0xd9, byte(len(v)))
			}
			out = append(out, v...)
		}
	}
	return out
}
