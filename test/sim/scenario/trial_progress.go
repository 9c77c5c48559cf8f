package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// A backlog has this many values of this size. It takes 24 s on a slow link, which is longer than any timeout.
	backlogValues = 100
	backlogValue  = 60_000
	// drainLimit is three times as long as that.
	drainLimit = 3 * 8 * backlogValues * backlogValue * time.Second / slowBandwidth
)

func largeWrite(size int) request {
	name := newUUID()
	return request{service: "secretsmanager", operation: "CreateSecret", about: fmt.Sprintf("with %d bytes", size), input: object{
		"Name": name, "ClientRequestToken": name, "SecretString": strings.Repeat("x", size),
	}}
}

func stuckLeader(f fault) func(*world) {
	return func(w *world) { w.checkStuckMember(w.leader, f) }
}

func stuckFollower(f fault) func(*world) {
	return func(w *world) { w.checkStuckMember(voters(w.others(w.leader))[0], f) }
}

// checkStuckMember requires that the others serve, and that the member does not count as healthy while it applies nothing.
func (w *world) checkStuckMember(m *machine, f fault) {
	w.requireServiceDespite(m, func() {
		f(w, m)
		time.Sleep(time.Second)
		w.requireService(w.others(m)[0], m)
		applied := m.applied()
		time.Sleep(outageLimit)
		if m.applied() == applied && w.countsAsHealthy(m) {
			w.fail("progress: %v counts as healthy, but has applied nothing for %v", m, outageLimit)
		}
	})
}

func (w *world) countsAsHealthy(m *machine) bool {
	list, err := w.operator.client(w.leader).Do(background, admin.ListMembers, nil)
	return err == nil && slices.ContainsFunc(list.Members, func(member admin.Member) bool { return member.MemberID == m.id && member.Healthy })
}

// stallEverywhere requires that elections become rarer. judgeExit fails the run if a node exits.
func stallEverywhere(w *world) {
	const period = 2 * time.Minute
	w.clients.pause()
	for _, m := range w.members {
		stallApply(w, m)
	}
	write := func() {
		for end := w.now() + period; w.now() < end; time.Sleep(time.Second) {
			_ = w.clients.tryWrite(pick(w.members...))
		}
	}
	early := w.electionsDuring(write)
	late := w.electionsDuring(write)
	if late > w.size {
		w.fail("progress: the pauses between elections do not grow: %d in the first %v, and %d in the next", early, period, late)
	}
}

func (w *world) electionsDuring(work func()) int {
	before := w.elections
	work()
	return w.elections - before
}

// requireStableLeader allows one election, which the beginning of a fault may cause.
func (w *world) requireStableLeader(work func()) {
	if n := w.electionsDuring(work); n > 1 {
		w.fail("progress: slow progress has caused %d elections", n)
	}
}

// slowDisksEverywhere has two steps, because a leader whose fast disk suddenly needs seconds takes it for hung.
func slowDisksEverywhere(w *world) {
	slowest := time.Second
	if w.auditSync { // a write then takes up to ten syncs, and with a second for each would often reach its time limit
		slowest = 750 * time.Millisecond
	}
	w.requireStableLeader(func() {
		for _, slow := range []time.Duration{400 * time.Millisecond, slowest} {
			w.injected("slow disks everywhere", "a sync takes %v", slow)
			for _, m := range w.members {
				m.disk.Faults.Slow = slow
			}
			for end := w.now() + 40*time.Second; w.now() < end; {
				if w.earlySnapshot {
					w.awaitRetriedWrite()
				} else {
					w.awaitWriteWithin(outageLimit)
				}
			}
		}
	})
}

// awaitRetriedWrite repeats one write, as an SDK does. If compactions occupy slow disks for half of the
// time, a write takes about as long as a call may, so only its retry may learn that it has succeeded.
func (w *world) awaitRetriedWrite() {
	invocation := newUUID()
	acknowledged := func() bool {
		return w.clients.attempt(w.leader, parameterWrite("heartbeat"), invocation).outcome == succeeded
	}
	if !becomes(healLimit, acknowledged) {
		w.fail("progress: a write and its retries have failed for %v", healLimit)
	}
}

func (w *world) awaitWriteWithin(limit time.Duration) {
	if !becomes(limit, func() bool { return w.clients.tryWrite(w.leader) == nil }) {
		w.fail("progress: no write has succeeded for %v", limit)
	}
}

func (w *world) slowAllLinks() {
	for _, m := range w.members {
		slowLinks(w, m)
	}
}

// awaitDrained requires that all members reach the leader's present index, and that the cluster takes writes.
func (w *world) awaitDrained() {
	began := w.now()
	w.awaitWriteWithin(drainLimit)
	index := w.leader.applied()
	for _, m := range w.members {
		if !becomes(began+drainLimit-w.now(), func() bool { return m.applied() >= index }) {
			w.fail("progress: after %v on a slow link, %v has applied only %d of %d entries", drainLimit, m, m.applied(), index)
		}
	}
	w.event("the backlog has drained in %v", w.now()-began)
}

func drainBurst(w *world) {
	c := w.clients
	w.slowAllLinks()
	w.requireStableLeader(func() {
		for range backlogValues {
			c.spawn(func() { c.attempt(w.leader, largeWrite(backlogValue), newUUID()) })
		}
		time.Sleep(time.Second)
		w.awaitDrained()
	})
}

func (c *clients) writeBacklog() {
	for range backlogValues {
		c.require("secretsmanager", "CreateSecret", largeWrite(backlogValue).input)
	}
}

// drainBacklog lets a follower catch up, also with the others' audit logs. With a short log, it needs a snapshot.
func drainBacklog(w *world) {
	m := w.others(w.leader)[0]
	m.stopAnyhow()
	w.clients.writeBacklog()
	if w.shortLog {
		w.missLog(m)
	}
	slowLinks(w, m)
	m.startAfter(0)
	w.requireStableLeader(func() {
		w.awaitDrained()
		w.awaitCopies()
	})
}

func drainRollback(w *world) {
	o := w.operator
	w.clients.pause()
	w.clients.writeBacklog()
	o.until("making a backup", o.tryBackup)
	w.slowAllLinks()
	w.requireStableLeader(func() {
		if err := o.tryRollback(o.client(w.leader)); err != nil {
			w.fail("progress: a rollback fails on slow links: %v", err)
		}
		w.awaitDrained()
	})
	o.resumeWork()
}
