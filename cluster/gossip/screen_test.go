package gossip_test

import (
	"bytes"
	"compress/lzw"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/kmsd/kmsd/cluster/gossip"
)

// state returns a push/pull state message with one node that has these protocol versions.
func state(versions string) []byte {
	node := msgpack("Name", node2, "Addr", "\x7f\x00\x00\x01", "Port", uint32(7), "Meta", "{}",
		"Incarnation", uint32(1), "State", uint32(0), "Vsn", versions)
	return append(append([]byte{6}, msgpack("Nodes", uint32(1), "UserStateLen", uint32(0))...), node...)
}

// compressed is a message in memberlist's compression.
func compressed(msg []byte) []byte {
	var small bytes.Buffer
	w := lzw.NewWriter(&small, lzw.LSB, 8)
	_, _ = w.Write(msg)
	_ = w.Close()
	return append([]byte{9}, msgpack("Algo", uint32(0), "Buf", small.String())...)
}

// absurd is the header of a user's message that is larger than any memory.
var absurd = append(append([]byte{8, 0x81, 0xaa}, "UserMsgLen"...), 0xcf, 0x3f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)

func TestOnlyMembersMessagesLeaveStreams(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		msg  []byte
		want bool
	}{
		"ping":                    {append([]byte{0}, msgpack("SeqNo", uint32(1))...), true},
		"ack":                     {append([]byte{2}, msgpack("SeqNo", uint32(1))...), true},
		"error":                   {append([]byte{13}, msgpack("Error", "no")...), true},
		"state":                   {state("\x01\x05\x02\x00\x00\x00"), true},
		"state with a version":    {state("\x01"), false},
		"state with 5 versions":   {state("\x01\x05\x02\x00\x00"), false},
		"state without versions":  {state(""), false},
		"state cut off":           {state("\x01\x05\x02\x00\x00\x00")[:30], false},
		"state of too many":       {append([]byte{6}, msgpack("Nodes", uint32(gossip.MaxMembers+1))...), false},
		"state of a user":         {append([]byte{6}, msgpack("Nodes", uint32(0), "UserStateLen", uint32(1))...), false},
		"user's":                  {append([]byte{8}, msgpack("UserMsgLen", uint32(0))...), false},
		"user's of absurd length": {absurd, false},
		"compressed":              {compressed([]byte{0, 0x80}), false},
		"compressed nothing":      {compressed(nil), false},
		"encrypted":               {[]byte{10, 0, 0, 0, 0}, false},
		"nothing":                 {nil, false},
	} {
		for _, msg := range [][]byte{tt.msg, gossip.Labelled(clusterA, tt.msg)} {
			got, err := io.ReadAll(gossip.Screen(bytes.NewReader(msg)))
			if passed := err == nil && len(got) > 0; passed != tt.want || passed && !bytes.Equal(got, msg) {
				t.Errorf("%s: read %x, %v; want it to pass: %t", name, got, err, tt.want)
			}
		}
	}
}

// A scriptedConn stream delivers a member's bytes, and then EOF.
type scriptedConn struct {
	net.Conn
	said io.Reader
	done func() // called on every Close, whether by the stream's user or by shutdown
}

func (s *scriptedConn) Read(b []byte) (int, error)  { return s.said.Read(b) }
func (s *scriptedConn) Write(b []byte) (int, error) { return len(b), nil }
func (s *scriptedConn) Close() error {
	s.done()
	return s.Conn.Close()
}

// Nothing that a member sends on a stream crashes the node.
func FuzzStream(f *testing.F) {
	for _, seed := range [][]byte{
		{}, {0}, append([]byte{0}, msgpack("SeqNo", uint32(1), "Node", node1)...),
		state("\x01\x05\x02\x00\x00\x00"), state("\x01"), state("\x01\x05\x02\x00\x00"),
		compressed(nil), compressed(state("\x01")), absurd, {13, 0x80},
	} {
		f.Add(seed)
	}
	streams := make(chan net.Conn)
	g, err := gossip.Start(gossip.Fast(gossip.Config{
		NodeID: node1, ClusterID: clusterA, Bind: "127.0.0.1:0", Keys: [][]byte{key(1)}, Accept: streams,
		Dial:   func(context.Context, string) (net.Conn, error) { return nil, errors.New("nobody") },
		Logger: slog.New(slog.DiscardHandler),
	}))
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = g.Close() })
	f.Fuzz(func(t *testing.T, msg []byte) {
		_, c := net.Pipe()
		closed, done := context.WithCancel(t.Context())
		streams <- &scriptedConn{Conn: c, said: bytes.NewReader(gossip.Labelled(clusterA, msg)), done: done}
		<-closed.Done()
		if alive, known := g.Alive(node1); !alive || !known {
			t.Error("the node does not know itself")
		}
	})
}
