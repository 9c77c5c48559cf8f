package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kmsd/kmsd/test/sim/simnet"
)

// sequences are faults of several steps. They lead to states that independent faults almost never reach.
var sequences = []fault{crashInWrite, divergeLog, crashAfterSnapshot}

// crashInWrite crashes a node in the middle of a CreateKey that its client does not retry.
func crashInWrite(w *world, m *machine) {
	if c := w.clients; !c.paused && !c.ledger.paused {
		m.trap = &trap{kind: message, steps: 1 + rand.N(6), power: chance(0.5)}
		c.spawn(func() { c.ledger.createKeyOnce(m) })
	}
}

// divergeLog leaves a leader with entries that nobody else has. It restarts with them, and again soon
// after the next leader has replaced them.
func divergeLog(w *world, m *machine) {
	if m != w.leader || w.clients.paused {
		return
	}
	w.writeUnreplicated(m, 12)
	time.Sleep(time.Until(m.downUntil) + between(time.Second, 3*time.Second))
	kill(w, m)
}

// writeUnreplicated cuts the leader off, has it append entries, and kills it.
func (w *world) writeUnreplicated(m *machine, writes int) {
	w.injected("diverged log", "%v takes writes while it is cut off", m)
	w.setLinksBetween([]*machine{m}, w.others(m), simnet.Link{Cut: true})
	for i := range writes {
		w.clients.spawn(func() { _ = w.clients.putParameter(m, fmt.Sprint("burst-", i)) })
	}
	time.Sleep(between(100*time.Millisecond, 400*time.Millisecond))
	kill(w, m)
	w.setLinksBetween([]*machine{m}, w.others(m), simnet.Link{})
}

// crashAfterSnapshot keeps a member down until the others have dropped the entries that it needs, and
// crashes it soon after it has received their snapshot.
func crashAfterSnapshot(w *world, m *machine) {
	if !w.shortLog || w.clients.paused || len(w.members) < 3 {
		return
	}
	if m == w.leader && chance(0.5) {
		w.writeUnreplicated(m, 6*trailingLogs) // its log may then reach beyond the snapshot
	}
	w.missLog(m)
	m.trap = &trap{kind: fileCall, steps: 1 + rand.N(6), after: "raft: Installed remote snapshot"}
	time.Sleep(2 * time.Second)
}

// replaceLongLog sends a former leader a snapshot that ends before its diverged log does. The node must
// then catch up without a restart.
func replaceLongLog(w *world) {
	if m := w.leader; w.shortLog && !w.clients.paused && len(w.members) >= 3 && slices.Contains(w.members, m) {
		w.writeUnreplicated(m, 15*trailingLogs)
		w.missLog(m)
	}
}

func (w *world) missLog(m *machine) {
	w.injected("missed log", "%v stays down until it needs a snapshot", m)
	m.downUntil = time.Now().Add(time.Minute)
	m.kill()
	for range 2 { // a node keeps the entries after its older snapshot
		w.writeAround(m)
		w.takeSnapshots()
	}
	w.writeAround(m)
	m.downUntil = time.Time{}
}

// writeAround makes more writes than a short log keeps, unless one fails.
func (w *world) writeAround(down *machine) {
	for range trailingLogs + 1 {
		if others := w.others(down); len(others) == 0 || w.clients.tryWrite(others[0]) != nil {
			return
		}
	}
}

func (w *world) takeSnapshots() {
	for _, m := range w.members {
		if n := m.node(); n != nil && !m.process.suspended {
			m.process.Go(func() { _ = n.Cluster().Snapshot(background) })
		}
	}
	time.Sleep(20*w.syncTime + 50*time.Millisecond)
}

// missRenewals cuts a running member off while the others restart, and so renew certificates that are
// about to expire.
func (w *world) missRenewals() {
	m := pick(w.members...)
	w.injected("missed renewal", "%v is cut off while the others restart", m)
	w.setLinksBetween([]*machine{m}, w.others(m), simnet.Link{Cut: true})
	for _, other := range w.others(m) {
		kill(w, other)
	}
	time.Sleep(between(5*time.Second, 10*time.Second))
}
