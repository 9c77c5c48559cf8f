package consensus

import (
	"io"
	"net"
	"time"
)

const (
	// messageGap is how long a member may stall in the middle of a Raft message. A follower reads a
	// snapshot in the same goroutine in which it votes. If the leader's machine died and the
	// follower waited for the rest, the cluster could lose its quorum. TCP recovers from 3 seconds
	// of packet loss (an RTO of 200 ms, doubled four times), and a leader whose disk stalls for 5
	// seconds exits anyway; see raftstore.WriteLimit.
	messageGap = 5 * time.Second
)

// A raftConn is a Raft connection that times out when the peer becomes unreachable. Requests and
// replies alternate on it. Raft sets deadlines only for the RPCs that it sends, scaled by the size
// of a snapshot. A raftConn lets a transfer run as long as it makes progress. One goroutine uses it
// at a time.
type raftConn struct {
	net.Conn
	raw          io.Closer
	writeTimeout time.Duration
	limit        time.Time // Raft's deadline for the RPC, or zero
	begun        bool      // part of a message was read
}

// GuardConn wraps a connection of Raft's transport. Closing raw must end it without waiting for the peer.
func GuardConn(c net.Conn, raw io.Closer, writeTimeout time.Duration) net.Conn {
	return &raftConn{Conn: c, raw: raw, writeTimeout: writeTimeout}
}

// within returns the time d from now, or Raft's deadline if that is earlier.
func (c *raftConn) within(d time.Duration) time.Time {
	t := time.Now().Add(d)
	if !c.limit.IsZero() && c.limit.Before(t) {
		return c.limit
	}
	return t
}

// SetDeadline implements net.Conn.
func (c *raftConn) SetDeadline(t time.Time) error {
	c.limit = t
	return c.Conn.SetDeadline(t)
}

// Read implements net.Conn. It waits for the start of a message until Raft's deadline, and for each
// further part of it for at most messageGap.
func (c *raftConn) Read(b []byte) (int, error) {
	limit := c.limit
	if c.begun {
		limit = c.within(messageGap)
	}
	if err := c.SetReadDeadline(limit); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(b)
	if err != nil {
		_ = c.raw.Close() // otherwise Raft would keep reading, to skip the rest of a snapshot
	}
	c.begun = c.begun || n > 0
	return n, err
}

// Write implements net.Conn. A write marks the end of the message that was being read.
func (c *raftConn) Write(b []byte) (int, error) {
	c.begun = false
	if err := c.SetWriteDeadline(c.within(c.writeTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
