package main

import (
	"fmt"
	"time"
)

// A cloning is the plan for booting copies of members on other machines.
type cloning struct {
	original    string // whether it is running, suspended or stopped meanwhile
	sameAddress bool   // the clones announce the addresses of their originals
}

func chooseCloning() finale {
	return cloning{original: pick("running", "running", "suspended", "stopped"), sameAddress: chance(0.5)}
}

func (c cloning) play(l *witnesses) {
	w, originals := l.world, l.others(nil)
	if originals = originals[:pick(1, 2, len(originals))]; c.original != "running" {
		originals = []*machine{w.victim()}
	}
	var clones []*machine
	for _, m := range originals {
		clone := m.clone(takeImage(m.dataDir()))
		if clones = append(clones, clone); c.sameAddress {
			clone.posesAs = m
		}
	}
	l.addWitnesses(pick(0, 3))
	w.expected.clones = true
	w.injected("clone of a "+c.original+" node", "%v of %v; the same address is %v", clones, originals, c.sameAddress)
	if c.original == "running" {
		w.checkRefused(clones)
	} else {
		c.standIn(l, clones[0], originals[0])
	}
	w.restartAll(w.members) // an original must not be taken for an older copy of its clone
	w.awaitSettled()
	w.expected.clones = false
	w.checkNoLostBackup()
	l.checkCopies(runningStates(w.members))
}

// checkRefused boots the clones of running members. Each must exit, however often it starts, and be reported.
func (w *world) checkRefused(clones []*machine) {
	for range pick(1, 3) {
		exits := make([]error, len(clones))
		for i, c := range clones {
			go func() { exits[i] = c.execute((*process).server) }()
		}
		w.await(fenceLimit, "a clone is not refused", func() error {
			for i, err := range exits {
				if !hasExitCode(err, exitNotMember) {
					return fmt.Errorf("%v has not exited with code %d (error: %v)", clones[i], exitNotMember, err)
				}
			}
			return nil
		})
		w.requireAll(time.Second, clones[0])
	}
	for _, m := range w.members {
		if len(m.node().Cluster().Status().Clones) > 0 {
			return
		}
	}
	w.fail("history: no member reports the clones %v", clones)
}

// standIn boots the clone of a member that does not answer, so it counts as the member. The original returns before or
// after the clone is discarded, and must be a member again after a restart.
func (c cloning) standIn(l *witnesses, clone, original *machine) {
	w := l.world
	original.mayBeOutdated = true
	w.requireServiceDespite(original, func() {
		if c.original == "suspended" {
			suspend(w, original)
		} else {
			original.stopAnyhow()
		}
		clone.supervise()
		for range 5 {
			time.Sleep(between(0, 3*time.Second))
			_ = l.tryWitness(w.others(original)[0]) // the probes judge the availability
		}
		if chance(0.5) {
			w.repair()
		}
	})
	clone.destroy()
	original.stopAnyhow()
	original.retire()
	w.repair()
	original.serve()
	w.awaitSettled()
	original.mayBeOutdated = false
}
