package main

import (
	"errors"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

// electionLimit is how long the operator waits for a leader before reading the nodes' advice.
const electionLimit = 15 * time.Second

// makeContact connects all machines after a reversion, and finds out which of them are the cluster.
func (r *reversion) makeContact() {
	continuing := r.intact
	if r.plan.start == "apart" && r.isMajority(r.reverted) || r.plan.start == "in contact" && len(r.intact) == 0 {
		continuing = r.reverted
	}
	r.event("all machines are in contact")
	r.members = slices.Clone(r.everyone)
	r.net.Repair()
	startAll(r.everyone)
	for range 8 {
		time.Sleep(between(0, 2*time.Second))
		_ = r.tryWitness(pick(r.everyone...))
		r.checkPrefixes(runningStates(r.everyone))
	}
	if r.isMajority(continuing) {
		for _, m := range continuing {
			r.requireService(m, r.reverted[0])
		}
	} else {
		r.regainQuorum()
	}
	r.members = slices.DeleteFunc(slices.Clone(r.everyone), r.isStray)
	r.strays = slices.DeleteFunc(slices.Clone(r.everyone), func(m *machine) bool { return slices.Contains(r.members, m) })
	r.event("%v are the cluster, without %v", r.members, r.strays)
	r.addWitnesses(1)
	r.checkStrays()
}

// regainQuorum does what the nodes advise if too many of them have noticed that their disks were reverted.
func (r *reversion) regainQuorum() {
	serves := func() bool { return r.tryWrite(pick(r.everyone...)) == nil }
	for range r.everyone {
		if becomes(electionLimit, serves) {
			return
		}
		if !slices.ContainsFunc(r.reverted, r.trustDisk) {
			break
		}
	}
	r.await(healLimit, "the reverted cluster does not serve, and no disk can be trusted", func() error { return r.tryWrite(pick(r.everyone...)) })
}

// trustDisk does what "kmsd recover --trust-disk" does, and reports whether it has succeeded.
func (r *reversion) trustDisk(m *machine) bool {
	if !m.hasLostState() {
		return false
	}
	m.held = true
	m.shutDown()
	err := m.execute(func(p *process) error {
		return cluster.TrustDisk(p.ctx, cluster.RecoverConfig{
			Node: m.initNode(), Logger: m.log(), Host: p.host(), Agree: func(*cluster.Survivor) error { return nil },
		})
	})
	r.operator.did("trusted disk", "%v: %v", m, err)
	if err != nil && !errors.Is(err, cluster.ErrTrustDisk) {
		r.fail("history: the disk of %v cannot be trusted: %v", m, err)
	}
	m.startAfter(0)
	becomes(electionLimit, func() bool { return m.node() != nil })
	return err == nil
}

// isStray waits until a member serves, or says why it never will. Only after a rotation of the root key may the two
// sides fail to recognize each other.
func (r *reversion) isStray(m *machine) bool {
	limit := healLimit
	if r.plan.rotation != "none" {
		limit = electionLimit
	}
	serves := func() bool { return m.checkReady() == nil && r.tryWrite(m) == nil }
	served := false
	decided := becomes(limit, func() bool {
		served = serves()
		return served || m.retired || m.reportsFork() && !becomes(3*time.Second, serves)
	})
	if !decided && r.plan.rotation == "none" {
		r.fail("history: %v neither serves nor reports a fork: %v", m, m.checkReady())
	}
	return !served
}

func (m *machine) reportsFork() bool {
	return m.node() != nil && len(m.node().Cluster().Status().Forked) > 0
}

// checkStrays requires that the cluster reports a fork too, and that the other side answers no reads, not even stale ones.
func (r *reversion) checkStrays() {
	for _, m := range r.strays {
		if !m.reportsFork() {
			continue
		}
		r.result.Actions["fork noticed"]++
		if !becomes(electionLimit, func() bool { return slices.ContainsFunc(r.members, (*machine).reportsFork) }) {
			r.fail("history: only %v reports its fork", m)
		}
		if response := r.attempt(m, r.registers[0].read, newUUID()); response.outcome == succeeded {
			r.fail("history: %v answers a read although its history has forked", m)
		}
	}
}

// repairCluster removes the strays, brings back what only they or the backups have, and replaces them.
func (r *reversion) repairCluster() {
	var removed *machine
	for _, m := range r.strays {
		removed = m.clone(takeImage(m.dataDir()))
		m.leaving = true
		r.operator.remove(m)
	}
	if removed != nil {
		r.requireAll(3*time.Second, r.strays[0]) // they may learn of it
		for _, m := range r.strays {
			m.destroy()
		}
		r.checkAllCopies()
	}
	r.restoreMissing()
	r.operator.grow()
	r.awaitSettled()
	if removed != nil { // it presents what it knows about the members
		r.injected("restored image of a removed node", "%v", removed)
		removed.leaving = true
		removed.supervise()
		r.requireAll(fenceLimit, removed)
		removed.destroy()
	}
	r.checkUsable()
}
