package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
)

const (
	// linkTimeout bounds the test of one protocol to one member.
	linkTimeout = 3 * time.Second
	// probeTimeout is how long Probes waits for a member.
	probeTimeout = 12 * time.Second
	// probeConns limits the concurrent probes of one member.
	probeConns = 4
)

// probePools are separate from the other pools, because probes always dial a new connection: an
// established one can outlive the firewall rule that allowed it.
type probePools struct{ links, probes, conditions *peernet.Pool }

func newProbePools(port *peernet.Port) probePools {
	return probePools{
		links: peernet.NewPool(port, 1), probes: peernet.NewPool(port, probeConns), conditions: peernet.NewPool(port, 2*maxVoters),
	}
}

// A Link describes how this node reaches another member's cluster port.
type Link struct {
	NodeID, Name, Address string
	// TCP is nil if the member accepted a new connection and authenticated.
	TCP error
	// Found is set if TCP failed although a node answers at Address. It is what that node claims to be.
	Found trust.Identity
	// UDP is nil if the member answered a gossip packet. UDPTested is false while gossip is off.
	UDP       error
	UDPTested bool
	// ClockAhead is how far this node's wall clock is at least ahead of the member's, or behind it if
	// negative. ClockKnown is false if the member did not tell its time.
	ClockAhead time.Duration
	ClockKnown bool
}

// Links tests the connections to all other members, at the addresses that this node uses for them
// anyway. It needs no quorum.
func (n *Node) Links(ctx context.Context) []Link {
	ids := n.peers.otherIDs()
	links := make([]Link, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		link := &links[i]
		link.NodeID, link.Name = id, n.peers.nameOf(id)
		if addrs := n.peers.resolve(id); len(addrs) > 0 {
			link.Address = addrs[0]
		}
		all.Go(func() {
			began := n.clock.Boot()
			n.testTCP(ctx, link)
			if timedOut := n.clock.Boot()-began > linkTimeout/2; link.TCP != nil && !timedOut {
				link.Found = n.identityAt(ctx, link.Address)
			}
		})
		all.Go(func() { n.testUDP(ctx, link) })
	}
	all.Wait()
	return links
}

func (n *Node) testTCP(ctx context.Context, link *Link) {
	ctx, cancel := n.withTimeout(ctx, linkTimeout)
	defer cancel()
	link.TCP = n.probePools.links.Connect(ctx, link.NodeID, true)
	if link.TCP != nil {
		return
	}
	before := n.clock.Wall()
	status, body, _, err := n.probePools.links.Call(ctx, link.NodeID, kindTime, nil, false)
	link.TCP = err
	if err != nil || status != statusOK || len(body) != 8 {
		return
	}
	theirs := time.Unix(0, int64(binary.BigEndian.Uint64(body)))
	// The member read its clock during the call, so a slow call is not mistaken for skew.
	link.ClockAhead = max(0, before.Sub(theirs)) + min(0, n.clock.Wall().Sub(theirs))
	link.ClockKnown = true
}

// identityAt returns what the node at an address claims to be, or zero if none answers. Nothing is verified.
func (n *Node) identityAt(ctx context.Context, address string) trust.Identity {
	if address == "" {
		return trust.Identity{}
	}
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	c, err := dialJoin(ctx, n.cfg.Host.network(), address, trust.AskClient(n.clock.Wall))
	if err != nil {
		return trust.Identity{}
	}
	defer c.Close()
	identity, _ := trust.Peer(c.ConnectionState())
	return identity
}

func (n *Node) testUDP(ctx context.Context, link *Link) {
	g := n.gossip.Load()
	if g == nil || link.Address == "" {
		return
	}
	ctx, cancel := n.withTimeout(ctx, linkTimeout)
	defer cancel()
	link.UDP, link.UDPTested = g.Ping(ctx, link.NodeID, link.Address), true
}

// A Probe is a member's result of Handlers.Probe, or the reason why there is none.
type Probe struct {
	NodeID, Name string
	Result       []byte // not sanitized
	Err          error
}

var (
	errProbeUnreachable = errors.New("it did not answer")
	errProbeNotReady    = errors.New("it is starting, or does not know the calling node")
)

// Probes runs Handlers.Probe on all members, including this node, and returns the results sorted by
// member ID. It needs no quorum.
func (n *Node) Probes(ctx context.Context) []Probe {
	ctx, cancel := n.withTimeout(ctx, probeTimeout)
	defer cancel()
	ids := append(n.peers.otherIDs(), n.id)
	slices.Sort(ids)
	probes := make([]Probe, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			result, err := n.probeOf(ctx, id)
			probes[i] = Probe{NodeID: id, Name: n.peers.nameOf(id), Result: result, Err: err}
		})
	}
	all.Wait()
	return probes
}

func (n *Node) probeOf(ctx context.Context, id string) ([]byte, error) {
	if id == n.id {
		return probeResult(n.runProbe(ctx))
	}
	status, body, _, err := n.probePools.probes.Call(ctx, id, kindProbe, nil, true)
	if err != nil {
		return nil, errProbeUnreachable // Links has the cause
	}
	return probeResult(status, body)
}

func probeResult(status peernet.Status, body []byte) ([]byte, error) {
	if status != statusOK {
		return nil, errProbeNotReady
	}
	return body, nil
}

// answerProbe also answers members that only peers.json lists, because a node that starts without a
// quorum may have no state.
func (n *Node) answerProbe(ctx context.Context, from string, kind peernet.Kind) (peernet.Status, []byte) {
	switch {
	case !n.peers.mayBeMember(from):
		return statusUnavailable, nil
	case kind == kindTime:
		return statusOK, appendWords(nil, uint64(n.clock.Wall().UnixNano()))
	}
	return n.runProbe(ctx)
}

func (n *Node) runProbe(ctx context.Context) (peernet.Status, []byte) {
	select {
	case <-n.handlersSet:
	default:
		return statusUnavailable, nil
	}
	if n.handlers.Probe == nil {
		return statusFailed, nil
	}
	return statusOK, n.handlers.Probe(ctx)
}
