package memnet

import "time"

// An Uplink limits what a machine sends to others. Zero values mean no limit.
type Uplink struct {
	// BitsPerSecond is shared evenly by the connections that have data to send.
	BitsPerSecond int
	// MaxPacket is the size of the largest write that arrives. A larger one blocks its connection for good,
	// as with a wrong MTU.
	MaxPacket int
}

// SetUplink replaces a machine's limits.
func (n *Network) SetUplink(machine int, u Uplink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.uplinks[machine] = u
}

// uplink returns the limits of this end. The caller must hold net.mu.
func (c *conn) uplink() Uplink {
	if c.from == c.to {
		return Uplink{}
	}
	return c.net.uplinks[c.from]
}

// isBlocked reports whether this write or an earlier one was too large. The caller must hold net.mu.
func (c *conn) isBlocked(size int) bool {
	if limit := c.uplink().MaxPacket; limit > 0 && size > limit {
		c.blocked = true
	}
	return c.blocked
}

// transmit returns when a write will have left the machine. The caller must hold net.mu.
func (c *conn) transmit(size int) time.Time {
	now := time.Now()
	rate := c.uplink().BitsPerSecond
	if rate == 0 {
		return now
	}
	alone := time.Duration(8*size) * time.Second / time.Duration(rate)
	shared := alone
	for other := range c.net.conns {
		if other != c && other.from == c.from && other.sendsUntil.After(now) {
			shared += min(alone, other.sendsUntil.Sub(now)) // a heartbeat takes its share only briefly
		}
	}
	queued := max(0, c.sendsUntil.Sub(now))
	c.sendsUntil = now.Add(queued + shared)
	return c.sendsUntil
}
