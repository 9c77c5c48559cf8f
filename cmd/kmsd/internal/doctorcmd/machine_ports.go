package doctorcmd

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

const dialTimeout = 3 * time.Second

// checkListeners binds the node's ports for a moment.
func (e *examination) checkListeners() {
	c := &e.Config
	errs := []error{e.bindUDP(c.Cluster.Listen)}
	for _, addr := range slices.Concat(c.API.Listen, []string{c.Cluster.Listen, c.Metrics.Listen, c.XKS.Listen, c.KMIP.Listen}) {
		if addr != "" {
			errs = append(errs, e.bindTCP(addr))
		}
	}
	taken := slices.ContainsFunc(errs, func(err error) bool { return err != nil && !errors.Is(err, fs.ErrPermission) })
	switch err := errors.Join(errs...); {
	case taken:
		e.add(doctor.Ports.Fail("the node could not listen on all of its ports", err, "sudo ss -tulpn"))
	case err != nil: // the service may have a capability that this process lacks
		e.add(doctor.Ports.Skip("this process may not listen on all of the node's ports", err, doctor.FixStart))
	default:
		e.add(doctor.Ports.OK("the node's ports are free"))
	}
}

func (e *examination) bindTCP(addr string) error {
	l, err := e.std.Listen(addr)
	if err != nil {
		return err
	}
	return l.Close()
}

func (e *examination) bindUDP(addr string) error {
	if e.std.Network != nil { // it carries only TCP
		return nil
	}
	c, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// checkPeers connects to the members that the data directory or cluster.peers names.
func (e *examination) checkPeers(ctx context.Context, stored *cluster.Stored) {
	peers := slices.Clone(e.Config.Cluster.Peers)
	if stored != nil {
		peers = append(peers, stored.Peers...)
	}
	slices.Sort(peers)
	peers = slices.Compact(peers)
	if len(peers) == 0 {
		e.add(doctor.Ports.Skip("no other member is known", nil, fixPeers))
		return
	}
	results := make([]doctor.Result, len(peers))
	var all sync.WaitGroup
	for i, addr := range peers {
		all.Go(func() { results[i] = e.dialPeer(ctx, addr) })
	}
	all.Wait()
	e.add(results...)
	if i := slices.IndexFunc(results, func(r doctor.Result) bool { return r.Level == doctor.OK }); i >= 0 {
		e.contact = peers[i]
	}
	e.add(doctor.Ports.Skip("UDP, incoming connections and the members' clocks can be tested only by a running node", nil, doctor.FixStart))
}

func (e *examination) dialPeer(ctx context.Context, addr string) doctor.Result {
	if err := config.CheckAdvertised("--cluster-peers", addr); err != nil {
		return doctor.Ports.Fail("a member's address is not valid", err, fixPeers)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := e.std.Dial(ctx, "tcp", addr)
	if err != nil {
		result := doctor.Ports.Fail("no TCP connection to "+addr, err, doctor.FixUnreachable(addr, "tcp"))
		return doctor.Labeled(result, doctor.KindUnreachable, "")
	}
	_ = c.Close()
	return doctor.Ports.OK(addr + " accepts TCP connections")
}
