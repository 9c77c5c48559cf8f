package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/server/doctor"
)

const fixHandshake = "ping -c 3 -M do -s SIZE MEMBER  # SIZE is the MTU minus 28 (IPv6: 48). If this fails, correct the MTU; otherwise restart that member"

func (n adminNode) testLinks(ctx context.Context) []doctor.Result {
	links := n.cluster.Links(ctx)
	if len(links) == 0 {
		return []doctor.Result{
			doctor.Ports.Skip("there is no other member to connect to", nil, doctor.FixAddNode),
			doctor.Clock.Skip("there is no other member to compare the clock with", nil, doctor.FixAddNode),
		}
	}
	status := n.cluster.Status()
	return append(portResults(links, &status), clockResult(links))
}

// portResults has a result for each connection that fails, and one for all others.
func portResults(links []cluster.Link, status *cluster.Status) (results []doctor.Result) {
	var reached []string
	for _, l := range links {
		name := cmp.Or(l.Name, l.NodeID)
		to := fmt.Sprintf("%s (%s)", name, l.Address)
		switch {
		case l.Found.NodeID != "":
			results = append(results, refusedLinkResult(&l, to, status, links))
		case handshakeTimedOut(l.TCP):
			text := to + " accepts TCP connections, but the TLS handshake times out: the member hangs, or the MTU is wrong"
			results = append(results, doctor.Ports.Fail(text, l.TCP, fixHandshake))
		case l.TCP != nil && l.UDP != nil:
			result := doctor.Ports.Fail("neither TCP nor UDP works to "+to, l.TCP, doctor.FixUnreachable(l.Address, ""))
			results = append(results, doctor.Labeled(result, doctor.KindUnreachable, l.NodeID))
		case l.TCP != nil:
			result := doctor.Ports.Fail("no TCP connection to "+to, l.TCP, doctor.FixUnreachable(l.Address, "tcp"))
			result = doctor.Labeled(result, doctor.KindUnreachable, l.NodeID)
			if l.UDPTested { // it has answered
				result = doctor.Blocked(result)
			}
			results = append(results, result)
		case l.UDP != nil:
			text := "UDP to " + to + " or back fails, so a change of its address can go unnoticed"
			results = append(results, doctor.Ports.Warn(text, l.UDP, doctor.FixFirewall(l.Address, "udp")))
		case !l.UDPTested:
			text := "TCP to " + to + " works, but UDP was not tested because gossip is not running"
			results = append(results, doctor.Ports.Skip(text, nil, doctor.ShowLog))
		default:
			reached = append(reached, name)
		}
	}
	if len(reached) > 0 {
		results = append(results, doctor.Ports.OK("TCP and UDP work to "+strings.Join(reached, ", ")))
	}
	return results
}

// handshakeTimedOut reports whether a link's test ran out of time after TCP had connected.
func handshakeTimedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) && errors.Is(err, peernet.ErrHandshake)
}

// clockResult blames this node's clock only if it disagrees with more than half of the others. Unlike
// the status, it needs no leader.
func clockResult(links []cluster.Link) doctor.Result {
	var offsets []time.Duration
	for _, l := range links {
		if l.ClockKnown {
			offsets = append(offsets, l.ClockAhead)
		}
	}
	if len(offsets) == 0 {
		return doctor.Clock.Skip("no other member told its time", nil, "timedatectl")
	}
	slices.SortFunc(offsets, func(a, b time.Duration) int { return cmp.Compare(a.Abs(), b.Abs()) })
	offset := offsets[(len(offsets)-1)/2]
	switch {
	case offset > maxClockSkew:
		return doctor.Clock.Warn(fmt.Sprintf("the clock is %v ahead of the other members", offset.Round(time.Second)), nil, doctor.FixClock)
	case offset < -maxClockSkew:
		return doctor.Clock.Warn(fmt.Sprintf("the clock is %v behind the other members", -offset.Round(time.Second)), nil, doctor.FixClock)
	}
	return doctor.Clock.OK(fmt.Sprintf("the clock is within %v of the other members", maxClockSkew))
}
