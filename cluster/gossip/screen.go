package gossip

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// The types of memberlist's messages that occur only on streams.
const (
	typeState = 6
	typeError = 13
)

// versions is the number of protocol version fields that a member sends for each node.
const versions = 6

var errStream = errors.New("gossip: unexpected message on a stream")

// screen validates the beginning of a stream, as far as memberlist parses it. It returns a reader
// of the whole stream if that is valid, and otherwise a reader that fails. memberlist's own limits would
// let a few bytes make it allocate room for a million nodes, or for tens of megabytes of other data.
func screen(from io.Reader) io.Reader {
	var seen bytes.Buffer
	if err := legalStream(bufio.NewReader(io.TeeReader(from, &seen))); err != nil {
		return refusal{err}
	}
	return io.MultiReader(&seen, from)
}

// A refusal is a reader that fails.
type refusal struct{ error }

// Read implements io.Reader.
func (r refusal) Read([]byte) (int, error) { return 0, r.error }

// legalStream validates an optional label and the message that follows it. Members send neither
// compressed nor user messages.
func legalStream(r *bufio.Reader) error {
	kind, err := r.ReadByte()
	if err == nil && kind == typeLabel {
		kind, err = skipLabel(r)
	}
	switch {
	case err != nil:
		return err
	case kind == typePing || kind == typeAck || kind == typeError:
		return nil
	case kind == typeState:
		return legalState(codec.NewDecoder(r, &codec.MsgpackHandle{}))
	default:
		return errStream
	}
}

// skipLabel returns the first byte after a label.
func skipLabel(r *bufio.Reader) (byte, error) {
	size, err := r.ReadByte()
	if err != nil {
		return 0, err
	}
	if _, err := r.Discard(int(size)); err != nil {
		return 0, err
	}
	return r.ReadByte()
}

// legalState validates a push/pull state message: a header followed by the nodes. It uses the same
// types and decoder as memberlist, so that both interpret the bytes identically.
func legalState(d *codec.Decoder) error {
	var header struct {
		Nodes, UserStateLen int
		Join                bool
	}
	if err := d.Decode(&header); err != nil {
		return err
	}
	if header.Nodes < 0 || header.Nodes > maxMembers || header.UserStateLen != 0 {
		return errStream
	}
	for range header.Nodes {
		var node struct {
			Name        string
			Addr        []byte
			Port        uint16
			Meta        []byte
			Incarnation uint32
			State       int
			Vsn         []uint8
		}
		if err := d.Decode(&node); err != nil {
			return err
		}
		if len(node.Vsn) != versions {
			return errStream
		}
	}
	return nil
}
