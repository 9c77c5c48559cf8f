package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kmsd/kmsd/test/sim/simnet"
)

// advertised returns the address that the machine announces for a port.
func (m *machine) advertised(port uint16) string {
	if m.posesAs != nil {
		return m.posesAs.advertised(port)
	}
	if m.world.dns {
		return fmt.Sprintf("%s:%d", simnet.Name(m.host), port)
	}
	return m.addr(port)
}

// wrongAnswer returns a failed lookup, or the address of any machine.
func (w *world) wrongAnswer() simnet.Answer {
	return pick(simnet.Answer{}, simnet.Answer{Silent: true}, simnet.Answer{IP: w.net.IP(pick(w.machines...).host)})
}

// misdirect gives some members, perhaps including m, a wrong answer for the name of m.
func (w *world) misdirect(m *machine, a simnet.Answer) {
	for _, asker := range subset(w.members, 0.4) {
		w.event("%v resolves %v to %+v", asker, m, a)
		w.net.SetAnswer(asker.host, m.host, a)
	}
}

func hideName(w *world, m *machine) {
	if w.dns {
		w.injected("wrong DNS entry", "%v", m)
		w.misdirect(m, w.wrongAnswer())
		pick(resetConnections, restart, kill)(w, m)
	}
}

func breakResolver(w *world, m *machine) {
	if !w.dns {
		return
	}
	a := simnet.Answer{Silent: chance(0.5)}
	w.injected("broken resolver", "%v resolves every name to %+v", m, a)
	for _, other := range w.machines {
		w.net.SetAnswer(m.host, other.host, a)
	}
	pick(resetConnections, restart, kill)(w, m)
}

// moveMachine restarts a node at a new IP address, like a pod, while some members' DNS caches lag.
func moveMachine(w *world, m *machine) {
	if !w.dns {
		return
	}
	w.injected("stale DNS entry", "%v restarts at a new address", m)
	m.stopAnyhow()
	w.misdirect(m, pick(simnet.Answer{IP: w.net.IP(m.host)}, w.wrongAnswer()))
	w.net.Move(m.host)
	m.startAfter(rand.N(time.Second))
}

// rollingUpdate moves one member, and stops the next one five seconds after the first is ready.
func rollingUpdate(w *world) {
	first := pick(w.members...)
	old := simnet.Answer{IP: w.net.IP(first.host)}
	moveMachine(w, first)
	if w.dns && chance(0.7) { // only the leader finds it, so that it becomes ready
		for _, m := range w.members {
			w.net.SetAnswer(m.host, first.host, old)
		}
		w.net.SetAnswer(w.leader.host, first.host, simnet.Answer{IP: w.net.IP(first.host)})
	}
	if !first.becomesReady(outageLimit) {
		return
	}
	time.Sleep(5 * time.Second)
	next := w.victim()
	w.requireServiceDespite(next, func() {
		w.injected("rolling update", "%v stops after %v", next, first)
		next.held = true
		next.shutDown()
	})
}
