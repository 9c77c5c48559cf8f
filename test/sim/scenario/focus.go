package main

import (
	"time"

	"github.com/kmsd/kmsd/test/sim/simrt"
	"github.com/kmsd/kmsd/wire/admin"
)

// focuses are short runs that repeat a few of the faults of the rounds. Each leads to a state that few ordinary
// seeds reach, whatever the seed and the product's timing.
var focuses = []trial{
	{"calm", stayCalm, nil},
	{"failover", repeated(3, (*world).checkFailover), nil},
	{"slow-election", rounds(2, kill), func(s *settings) { s.syncTime = 200 * time.Millisecond }},
	{"power", rounds(5, powerFailureEverywhere), func(s *settings) { withAuditSync(s); s.earlySnapshot = true }},
	{"crash-at-step", rounds(8, onAll(crashAtStep)), nil},
	{"crash-in-write", rounds(8, crashInWrite), nil},
	{"diverged-log", rounds(3, divergeLog), func(s *settings) { withFewWrites(s); withLongLog(s) }},
	{"missed-log", rounds(1, onFollower(missLogRunning)), nil},
	{"first-append", rounds(5, onFollower(crashInFirstAppend)), withFewWrites},
	{"full-journal", rounds(1, overfillJournal, powerFailureEverywhere), withLongLog},
	{"retried-writes", rounds(3, killInWrites), withFewWrites},
	{"abandoned-writes", repeated(2, loseQuorumInWrites), withFewWrites},
	{"late-attempt", repeated(2, retryPastPartition), withFewWrites},
	{"replaced-log", repeated(2, replaceLongLog), nil},
	{"partition", rounds(4, isolate), withManyWrites},
	{"split", rounds(3, splitCluster), func(s *settings) { withManyWrites(s); s.size = 5 }},
	{"late-messages", rounds(4, onFollower(delayMessages)), withManyWrites},
	{"retirement", rounds(4, onFollower(delayMessages)), func(s *settings) { withManyWrites(s); s.retires = true }},
	{"slow-follower", rounds(4, onFollower(pickFault(slowDisk, isolate, stallApply))), withManyWrites},
	{"no-leases", inTurn(switchLeasesOff, rounds(2, onFollower(slowDisk)), rounds(4, suspend)), withManyWrites},
	{"failed-write", rounds(4, onAll(failWrite), powerFailureEverywhere), withAuditSync},
	{"failed-sync", rounds(6, failSync, powerFailureEverywhere), withAuditSync},
	{"failed-sync-of-copy", rounds(1, failSyncOfCopy), withManyWrites},
	{"full-disk", rounds(2, fillDisk), withAuditSync},
	{"nearly-full-disk", despite(func(_ *world, m *machine) { m.disk.Faults.Free = 8 << 20 }), nil},
	{"hung-disk", despite(hangDisk), nil},
	{"damaged-raft-log", repeated(1, flipBitsIn(raftFiles+"raft.db", 16)), withFewWrites},
	{"damaged-audit-log", repeated(1, flipBitsIn(ownAuditFiles+"*", 4)), withFewWrites},
	{"rolling-update", repeated(2, rollingUpdate), withFewWrites},
	{"new-member", inTurn(act(loseAndJoin), rounds(1, powerFailureEverywhere)), withFewWrites},
	{"missed-renewal", inTurn(passDays(25), (*world).missRenewals), withFewWrites},
	{"one-clock-ahead", repeated(2, coldStartWith(1, 12*time.Hour)), withFewWrites},
	{"clocks-hours-ahead", repeated(1, coldStartWith(3, 12*time.Hour)), withFewWrites},
	{"clocks-years-ahead", inTurn(collectBackups, repeated(1, coldStartWith(3, 2*year))), withFrequentBackups},
	{"clocks-behind", inTurn(repeated(1, coldStartWith(3, -20*day)), act(resumeAfterJump), collectBackups), withFrequentBackups},
	{"old-backups", inTurn(collectBackups, passDays(10), act(resumeAfterJump), collectBackups), withFrequentBackups},
	{"quorum-outage", repeated(2, quorumOutage), func(s *settings) { withFewWrites(s); s.staleReads = staleTime }},
	{"take-over", inTurn(stayCalm, act(takeOver)), func(s *settings) { withFewWrites(s); s.sites = 2 }},
	{"new-member-in-site", inTurn(stayCalm, act(loseAndJoin)), func(s *settings) { withFewWrites(s); s.sites = 2 }},
	{"flapping", flappingMember, withFewWrites},
	{"lost-terms", loseManyTerms, withFewWrites},
}

func withManyWrites(s *settings) { s.writeEvery = 100 * time.Millisecond }
func withFewWrites(s *settings)  { s.writeEvery = 2 * time.Second }
func withAuditSync(s *settings)  { s.auditSync = true }

func withFrequentBackups(s *settings) {
	withFewWrites(s)
	s.backupEvery = 10 * time.Second
	s.sharedBackups = true
}

// runFocus plays a focus, with settings that do not depend on the seed.
func (w *world) runFocus(name string) {
	w.settings = settings{
		size: 3, roundTrip: 30 * time.Millisecond, syncTime: 5 * time.Millisecond, shortLog: true,
		writeEvery: 300 * time.Millisecond, dns: true, retention: 2 * day,
	}
	var names []string
	for _, f := range focuses {
		if f.name == name {
			w.playTrial(f)
		}
		names = append(names, f.name)
	}
	w.fail("there is no focus %q. The focuses are %v", name, names)
}

func stayCalm(*world) { time.Sleep(15 * time.Second) }

func inTurn(steps ...func(*world)) func(*world) {
	return func(w *world) {
		for _, step := range steps {
			step(w)
		}
	}
}

// repeated plays an accident several times.
func repeated(count int, accident func(*world)) func(*world) {
	return func(w *world) {
		for range count {
			w.playAccident([]func(*world){accident})
		}
	}
}

// rounds plays rounds in which the faults hit the leader, one after the other.
func rounds(count int, faults ...fault) func(*world) {
	return func(w *world) {
		for range count {
			time.Sleep(between(time.Second, 3*time.Second))
			for _, f := range faults {
				f(w, w.leader)
				time.Sleep(between(time.Second, 3*time.Second))
			}
			w.repair()
			w.awaitService()
			w.clients.expireUnknownWrites()
		}
	}
}

// despite requires service while the leader has a fault.
func despite(f fault) func(*world) {
	return func(w *world) {
		m := w.leader
		w.requireServiceDespite(m, func() {
			f(w, m)
			time.Sleep(10 * time.Second)
		})
	}
}

func pickFault(faults ...fault) fault { return func(w *world, m *machine) { pick(faults...)(w, m) } }

func onFollower(f fault) fault { return func(w *world, leader *machine) { f(w, w.others(leader)[0]) } }

func onAll(f fault) fault {
	return func(w *world, _ *machine) {
		for _, m := range w.members {
			f(w, m)
		}
	}
}

// act lets the operator finish an action without faults.
func act(a action) func(*world) {
	return func(w *world) {
		w.operator.begin(a)
		w.operator.wait()
	}
}

// loseManyTerms reverts a majority so far that the intact member still remembers later terms and more
// starts of the others when they restart. Like any finale, it ends the run.
func loseManyTerms(w *world) {
	w.finale = reverting{disks: "a majority", intact: "running", start: "apart", elections: 10, rotation: "none"}
	w.playFinale()
	w.finish("")
}

func switchLeasesOff(w *world) { w.operator.setLeases(admin.LeasesOff) }

// collectBackups waits for more backups than retention always keeps.
func collectBackups(w *world) { time.Sleep((keptBackups + 2) * w.backupEvery) }

// passDays moves the true time ahead.
func passDays(days time.Duration) func(*world) {
	return func(w *world) {
		w.clients.pause()
		defer w.clients.resume()
		simrt.JumpClocks(days * day)
	}
}

// coldStartWith is a cold start in which some clocks have the same error.
func coldStartWith(clocks int, skew time.Duration) func(*world) {
	return func(w *world) { w.coldStart(func(int) int { return clocks }, func() time.Duration { return skew }) }
}
