package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/sim/simrt"
)

// These faults aim at a moment or a file that the rounds hit only by chance.

// overfillJournal makes more writes than the journal holds.
func overfillJournal(w *world, m *machine) {
	for range 70 {
		_ = w.clients.tryWrite(m)
	}
}

// killInWrites kills the leader while it commits writes that their clients retry.
func killInWrites(w *world, m *machine) {
	c := w.clients
	for _, reg := range c.registers {
		c.spawn(func() { c.write(reg) })
		c.spawn(c.ledger.createKey)
	}
	time.Sleep(between(w.syncTime, 3*w.syncTime))
	kill(w, m)
}

// loseQuorumInWrites is like killInWrites, but the retries find no leader.
func loseQuorumInWrites(w *world) {
	w.clients.pause()
	defer w.clients.resume()
	leader := w.leader
	killInWrites(w, leader)
	for _, m := range []*machine{leader, w.others(leader)[0]} {
		m.held = true
		m.kill()
	}
	w.clients.pause()
	w.repair()
	w.awaitService()
	w.clients.readAll()
}

// missLogRunning cuts a member off until it needs a snapshot.
func missLogRunning(w *world, m *machine) {
	isolate(w, m)
	for range 3 {
		w.writeAround(m)
		w.takeSnapshots()
	}
}

// crashInFirstAppend kills a member at about the time when it stores the entries that follow a snapshot.
func crashInFirstAppend(w *world, m *machine) {
	w.missLog(m)
	m.trap = &trap{kind: fileCall, steps: 6 + rand.N(12), after: "raft: Installed remote snapshot"}
}

// failSyncOfCopy fails a sync of a member's copy of another audit log. It cuts the power once the copy's next file has
// records, before compression rewrites the first.
func failSyncOfCopy(w *world, m *machine) {
	w.fragile = true
	usual := m.disk.Called
	defer func() { m.disk.Called = usual }()
	var failed string
	var continued bool
	m.disk.Called = func(c simrt.FileCall) {
		usual(c)
		path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", c.FD))
		switch {
		case !strings.Contains(path, "/audit/nodes/") || !strings.HasSuffix(path, ".zst"):
		case failed == "" && c.Op == "sync":
			failed = path
			m.disk.Faults.FailSync = 1
		case filepath.Dir(path) == filepath.Dir(failed) && path > failed:
			continued = true
		}
	}
	becomes(time.Minute, func() bool { return continued })
	time.Sleep(rand.N(2 * time.Second))
	powerFailure(w, m)
}

// flipBitsIn damages the last file of a member that matches a pattern.
func flipBitsIn(pattern string, bits int) func(*world) {
	return func(w *world) {
		w.requireRepair(func(m *machine) {
			m.held = true
			m.shutDown()
			m.saveRecords()
			files := must(filepath.Glob(filepath.Join(m.String(), pattern)))
			for range bits {
				m.flipBit(files[len(files)-1])
			}
		})
	}
}

// retryPastPartition leaves a write's first attempt in the link of a follower that is cut off. The retry and
// another write succeed on the leader, and then the link returns.
func retryPastPartition(w *world) {
	c, follower := w.clients, w.others(w.leader)[0]
	c.pause()
	defer c.resume()
	_ = c.tryWrite(follower) // opens its connection to the leader
	isolate(w, follower)
	reg := c.registers[0]
	abandoned, invocation := reg.next(), newUUID()
	first := &response{outcome: unknown, from: follower, sent: c.now()}
	c.spawn(func() { c.attempt(follower, reg.write(abandoned), invocation) }) // a load balancer keeps its connection open
	time.Sleep(100 * time.Millisecond)
	retry := c.attempt(w.leader, reg.write(abandoned), invocation)
	time.Sleep(time.Millisecond) // calls that touch in time count as concurrent
	later := reg.next()
	second := c.attempt(w.leader, reg.write(later), newUUID())
	reg.history = slices.Concat(reg.history, operationsOf(abandoned, []*response{first, retry}), operationsOf(later, []*response{second}))
	w.repair()
	w.awaitService()
	time.Sleep(10 * time.Second)
	c.read(reg, w.leader)
}
