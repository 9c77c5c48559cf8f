// Package memnet simulates the machines of a test that runs in virtual time: their network, clocks
// and temporary directories. It blocks only on channels and timers, so it works in a
// testing/synctest bubble. It is not part of the product.
//
// The network fails like TCP on a lossy link: data written while a route is cut arrives some time
// after the route is restored, unless the connection was closed in the meantime. Neither end is
// notified of a cut. Writes never block.
package memnet

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// latency is the minimum latency of a packet. The maximum is twice that.
	latency = 200 * time.Microsecond
	// maxRetransmit is the maximum delay between the end of a cut and the arrival of a lost packet.
	maxRetransmit = 400 * time.Millisecond
	// firstPort is the lowest port that is assigned automatically.
	firstPort = 32768
)

// A Network connects numbered machines. It is safe for concurrent use.
type Network struct {
	protocols []string

	mu        sync.Mutex
	rand      *rand.Rand           // guarded by mu, like all that follows
	listeners map[string]*listener // by host:port
	conns     map[*conn]struct{}   // the ends that are open
	cuts      map[Route]time.Time  // when each route was cut
	down      map[int]bool         // disconnected machines
	outages   map[int]outage       // by machine
	uplinks   map[int]Uplink       // by machine
	healed    chan struct{}        // closed when the next route is restored
	ports     int                  // how many were assigned
}

// A Route carries packets from one machine to another, or to Anywhere or from Anywhere.
type Route struct {
	From, To int
	// Protocol limits the route to the connections of one of the protocols given to New. If it is
	// empty, the route carries all connections and the attempts to open them.
	Protocol string
}

// Anywhere stands for every other machine in a Route.
const Anywhere = -1

// Around returns the routes between a machine and all others, in both directions.
func Around(machine int) []Route {
	return []Route{{From: machine, To: Anywhere}, {From: Anywhere, To: machine}}
}

// An outage is a scheduled power loss.
type outage struct {
	afterBytes int
	happened   bool
}

// New returns a network whose latencies depend on seed. In a bubble, call it inside the bubble.
// protocols are the ALPN names that routes may refer to.
func New(seed uint64, protocols ...string) *Network {
	return &Network{
		protocols: protocols,
		rand:      rand.New(rand.NewPCG(seed, 1)),
		listeners: map[string]*listener{},
		conns:     map[*conn]struct{}{},
		cuts:      map[Route]time.Time{},
		down:      map[int]bool{},
		outages:   map[int]outage{},
		uplinks:   map[int]Uplink{},
		healed:    make(chan struct{}),
	}
}

// Cut blocks the routes.
func (n *Network) Cut(routes ...Route) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut(time.Now(), routes)
}

// cut drops the packets that would arrive after a given time. The caller must hold n.mu.
func (n *Network) cut(at time.Time, routes []Route) {
	for _, r := range routes {
		if _, ok := n.cuts[r]; !ok {
			n.cuts[r] = at
		}
	}
}

// Restore undoes a Cut of the same routes. Lost packets are retransmitted.
func (n *Network) Restore(routes ...Route) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.restore(routes, maxRetransmit)
}

// Hold keeps the packets on the routes back for d, as the buffers of a stalled process do, and then
// delivers them at once.
func (n *Network) Hold(d time.Duration, routes ...Route) {
	n.Cut(routes...)
	time.Sleep(d)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.restore(routes, latency)
}

// Heal restores all routes and cancels all power losses.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.restore(slices.Collect(maps.Keys(n.cuts)), maxRetransmit)
	clear(n.outages)
}

// restore implements Restore. Lost packets arrive within the given time. The caller must hold n.mu.
func (n *Network) restore(routes []Route, within time.Duration) {
	for c := range n.conns {
		if since, cut := n.cutSince(c.inbound()); cut {
			c.retransmit(since, time.Now().Add(n.upTo(within)))
		}
	}
	for _, r := range routes {
		delete(n.cuts, r)
	}
	close(n.healed)
	n.healed = make(chan struct{})
}

// cutSince returns the time of the earliest cut that blocks r. The caller must hold n.mu.
func (n *Network) cutSince(r Route) (since time.Time, cut bool) {
	for c, at := range n.cuts {
		if c.includes(r) && (!cut || at.Before(since)) {
			since, cut = at, true
		}
	}
	return since, cut
}

// includes reports whether r carries the packets of other, a route between two machines.
func (r Route) includes(other Route) bool {
	return other.From != other.To &&
		(r.From == other.From || r.From == Anywhere) &&
		(r.To == other.To || r.To == Anywhere) &&
		(r.Protocol == other.Protocol || r.Protocol == "")
}

// Disconnect breaks a machine's connections and refuses new ones until the returned function is
// called. With resetPeers, the other ends fail too, as when a process is killed.
func (n *Network) Disconnect(machine int, resetPeers bool) (reconnect func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[machine] = true
	for c := range n.conns {
		if c.from == machine || resetPeers && c.to == machine {
			c.broken = true
			c.wakeReader()
		}
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.down, machine)
	}
}

// LosePowerAfter cuts a machine off once it has written more than the given number of bytes to one
// connection. Its peers are not notified.
func (n *Network) LosePowerAfter(machine, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.outages[machine] = outage{afterBytes: bytes}
}

// LostPower reports whether the power loss that LosePowerAfter scheduled has happened.
func (n *Network) LostPower(machine int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.outages[machine].happened
}

// drops reports whether a write to c is dropped because its machine has lost power. The caller must
// hold n.mu.
func (n *Network) drops(c *conn, size int) bool {
	o, scheduled := n.outages[c.from]
	if !scheduled || o.happened {
		return scheduled
	}
	c.sent += size
	if c.sent <= o.afterBytes {
		return false
	}
	n.outages[c.from] = outage{happened: true}
	n.cut(time.Now().Add(2*latency), Around(c.from)) // packets in flight still arrive
	return true
}

// upTo returns a random duration below d. The caller must hold n.mu.
func (n *Network) upTo(d time.Duration) time.Duration {
	return time.Duration(n.rand.Int64N(int64(d)))
}

// nextPort returns a port that was not assigned recently. The caller must hold n.mu.
func (n *Network) nextPort() int {
	n.ports++
	return firstPort + n.ports%(1<<16-firstPort)
}
