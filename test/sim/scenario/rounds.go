package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// injectFaults plays rounds. In each, the operator may begin something, up to three faults overlap,
// and then the cluster must heal.
func (w *world) injectFaults() {
	faults := slices.Concat(subset(crashes, 0.6), subset(otherFaults, pick(0.15, 0.4, 1)), subset(sequences, 0.3))
	actions, busy := subset(operatorActions, 0.6), pick(0.05, 0.2, 0.4)
	unlucky, siteRounds := pick(0, 0.15, 0.5), pick(0, 0, 0, 1)
	if w.sites > 0 || w.staleReads > 0 {
		siteRounds = 1
	}
	for spent := time.Duration(0); w.now() < faultTime+spent; {
		if spent < accidentTime && chance(unlucky) {
			spent += w.playAccident(accidents)
		}
		if siteRounds > 0 && chance(0.2) {
			siteRounds--
			w.playAccident(w.siteAccidents())
		}
		if !w.operator.working && chance(busy) {
			w.operator.begin(pick(actions...))
		}
		time.Sleep(rand.N(500 * time.Millisecond))
		for range pick(1, 1, 1, 2, 2, 3) {
			if len(w.members) > 0 {
				pick(faults...)(w, w.victim())
			}
			time.Sleep(pick(rand.N(time.Second), between(time.Second, 3*time.Second), between(time.Second, 5*time.Second)))
		}
		if chance(0.02) { // longer than TCP and most timeouts wait
			time.Sleep(rand.N(40 * time.Second))
		}
		w.repair()
		if !w.fragile && !w.operator.working && chance(0.2) {
			w.awaitServiceWithout(w.victim())
		}
		w.awaitService()
		w.operator.checkTime()
		w.clients.expireUnknownWrites()
	}
}

// playAccident plays an accident if the cluster is healthy, and returns how long it took.
func (w *world) playAccident(accidents []func(*world)) time.Duration {
	if w.fragile || w.operator.working || w.checkVoters() != nil {
		return 0
	}
	began := w.now()
	if len(w.clients.expiring) < 2 {
		w.clients.addExpiring()
	}
	pick(accidents...)(w)
	w.repair()
	w.awaitService()
	w.operator.checkTime()
	w.clients.checkExpiring()
	return w.now() - began
}

// subset keeps each element with the probability p, and at least one.
func subset[T any](all []T, p float64) []T {
	some := slices.DeleteFunc(slices.Clone(all), func(T) bool { return !chance(p) })
	return append(some, pick(all...))
}

// victim returns a member, preferably the leader.
func (w *world) victim() *machine {
	if slices.Contains(w.members, w.leader) && chance(0.75) {
		return w.leader
	}
	return pick(w.members...)
}
