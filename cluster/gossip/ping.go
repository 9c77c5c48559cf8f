package gossip

import (
	"context"
	"errors"
	"net"
)

// pingAttempts is how many packets Ping sends to each IP address, because UDP may lose some.
const pingAttempts = 3

var errNoAck = errors.New("no reply")

// Ping returns nil if the member at addr answers a packet. Unlike failure detection, it falls back
// neither to other members nor to a stream.
func (g *Gossip) Ping(ctx context.Context, nodeID, addr string) error {
	targets, err := lookup(ctx, addr)
	if err != nil {
		return err
	}
	for range pingAttempts {
		for _, target := range targets {
			if ctx.Err() != nil {
				return errNoAck
			}
			if _, err := g.list.Ping(nodeID, net.UDPAddrFromAddrPort(target)); err == nil {
				return nil
			}
		}
	}
	return errNoAck
}
