package main

import (
	"errors"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

// exitNotMember is the exit code of a clone and of an outdated node.
const exitNotMember = 78

// A finale is the plan for the last part of a run. It may lose acknowledged writes and audit records, so it comes after
// the checks of the rounds, and has checks of its own.
type finale interface{ play(*witnesses) }

func chooseFinale() finale {
	return pick(chooseReverting, chooseReverting, chooseReverting, chooseCloning, chooseAltering, chooseAltering, chooseFailing)()
}

// startMembers starts the members again after the final checks of the rounds.
func (w *world) startMembers() {
	for _, m := range w.members {
		m.supervise()
	}
}

func (w *world) playFinale() {
	w.event("the finale begins")
	w.clients.pause()
	w.records = nil
	w.awaitSettled()
	l := &witnesses{clients: w.clients}
	l.addWitnesses(2)
	w.finale.play(l)
	w.checkSecrets()
}

func (w *world) awaitSettled() {
	w.awaitService()
	w.await(settleLimit, "the cluster has not settled", w.checkSettled)
	w.compareDigests()
}

// restartAll stops the machines in any way, and starts them in any order.
func (w *world) restartAll(machines []*machine) {
	w.injected("restart of all", "%v", machines)
	for _, m := range machines {
		m.stopAnyhow()
	}
	startAll(machines)
}

func startAll(machines []*machine) {
	for _, m := range machines {
		m.startAfter(pick(0, 0, between(0, 3*time.Second)))
	}
}

// hasExitCode reports whether err is a node's exit with the code.
func hasExitCode(err error, code int) bool {
	exit, ok := errors.AsType[*cluster.ExitError](err)
	return ok && exit.Code == code
}

// requireAll checks that all members keep serving for a while.
func (w *world) requireAll(d time.Duration, despite *machine) {
	for end := w.now() + d; w.now() < end; time.Sleep(time.Second) {
		for _, m := range w.members {
			w.requireService(m, despite)
		}
	}
}

// becomes waits for at most the limit until condition is true.
func becomes(limit time.Duration, condition func() bool) bool {
	for began := time.Now(); !condition(); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}
