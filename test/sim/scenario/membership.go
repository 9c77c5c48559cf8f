package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// mayLoseMember reports whether the cluster can spare a member, and reserves that right for the caller.
func (o *operator) mayLoseMember() bool {
	if o.fragile || o.checkVoters() != nil {
		return false
	}
	o.fragile = true
	return true
}

// leaveAndJoin replaces a member that is still running.
func leaveAndJoin(o *operator) func() {
	if !o.mayLoseMember() {
		return nil
	}
	m := o.victim()
	return func() {
		if o.sites != 2 && chance(0.5) {
			o.join()
		}
		o.leave(m)
		o.grow()
	}
}

// loseAndJoin replaces a member whose machine is lost.
func loseAndJoin(o *operator) func() {
	if !o.mayLoseMember() {
		return nil
	}
	return o.replace(o.victim())
}

func (o *operator) replace(m *machine) func() {
	o.injected("lost machine", "%v", m)
	m.destroy()
	return func() {
		o.remove(m)
		o.grow()
	}
}

// leave has a member leave. If the node cannot be told, it is retried; if the answer is lost, the
// node's exit shows that it has left.
func (o *operator) leave(m *machine) {
	o.did("leave", "%v", m)
	m.leaving = true
	o.until("leaving", func() error {
		if m.retired {
			return nil
		}
		_, err := o.client(m).Do(background, admin.LeaveCluster, &admin.LeaveClusterRequest{})
		return err
	})
	m.retire()
}

func (o *operator) remove(m *machine) {
	o.did("removal", "%v", m)
	o.retry("removing a member", func(c *adminclient.Client) error {
		return unless(awstypes.CodeNotFound, errorOf(c.Do(background, admin.RemoveMember, &admin.RemoveMemberRequest{MemberID: m.id})))
	})
}

// grow adds members until the cluster has its full size.
func (o *operator) grow() {
	for len(o.members) < o.fullSize() {
		o.join()
	}
}

// join does what "kmsd join" does on a new machine, which may crash meanwhile, and starts the node.
func (o *operator) join() {
	m := o.newMachine()
	m.mountDisk()
	o.did("join", "%v", m)
	m.mayCrash(60)
	o.until("joining", func() error {
		token, err := o.client(o.clients.anyMember()).Do(background, admin.CreateJoinToken, &admin.CreateJoinTokenRequest{})
		if err != nil {
			return err
		}
		o.keepSecret("a join token", string(token.Token))
		err = m.execute(func(p *process) error { return p.join(string(token.Token)) })
		if errors.Is(err, cluster.ErrOtherCluster) { // it has joined, and the CA was rotated since
			return nil
		}
		return err
	})
	m.trap = nil
	m.serve()
}

// mayCrash sometimes sets a trap within the given number of file operations.
func (m *machine) mayCrash(steps int) {
	if chance(0.4) {
		m.trap = &trap{kind: fileCall, steps: 1 + rand.N(steps), power: chance(0.7)}
	}
}

func (p *process) join(token string) error {
	m := p.machine
	cfg := cluster.JoinConfig{
		DataDir: m.dataDir(), Seal: m.seal, Token: token, Advertise: m.advertised(clusterPort), APIAddress: m.advertised(apiPort),
		Logger: m.log(), Clock: m, Host: p.host(), Site: m.site, NonVoter: m.nonVoter,
	}
	for _, member := range m.world.others(m) {
		cfg.Addrs = append(cfg.Addrs, member.advertised(clusterPort))
	}
	ctx, cancel := context.WithTimeout(p.ctx, 20*time.Second)
	defer cancel()
	return cluster.JoinCluster(ctx, cfg)
}
