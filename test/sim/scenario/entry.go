package main

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
)

// failingName is the name of a parameter whose command panics after it has been applied. The overlay adds that (limits.go).
const failingName = "failing-log-entry"

// A failing is the plan for a log entry that stops every node.
type failing struct {
	laterWrites int // that are sent at the same time, and may follow it in the log
}

func chooseFailing() finale { return failing{laterWrites: pick(0, 4)} }

func (p failing) play(l *witnesses) {
	l.expected.failingEntry = true
	l.addWitnesses(pick(1, 3))
	l.injected("failing entry", "with %d more writes", p.laterWrites)
	for range p.laterWrites {
		l.spawn(func() {
			time.Sleep(between(0, 4*l.syncTime))
			_ = l.tryWrite(l.anyMember())
		})
	}
	if l.putParameter(l.anyMember(), failingName) == nil {
		l.fail("damage: the failing entry was acknowledged")
	}
	l.pause()
	survivor := l.awaitFailure()
	l.operator.loseMachines(survivor)
	survivor.retire()
	survivor.kill()
	l.operator.recoverBefore(survivor)
	l.expected.failingEntry = false
	survivor.serve()
	l.awaitService()
	if !slices.Contains(survivor.node().Cluster().Status().KeptCopies, cluster.KeptCopy{Path: survivor.oldFiles()}) {
		l.fail("damage: %v does not report that its old files have entries that the cluster lacks", survivor)
	}
	if _, err := survivor.readState(survivor.oldFiles()); !errors.Is(err, fsm.ErrPanic) {
		l.fail("damage: the old files of %v no longer have the failing entry (error: %v)", survivor, err)
	}
	l.operator.grow()
	l.awaitSettled()
	l.checkUsable()
}

func (m *machine) oldFiles() string { return filepath.Join(m.dataDir(), "before-recovery") }

// awaitFailure lets the nodes restart for a while, and returns a member that has exited at the failing entry.
func (w *world) awaitFailure() *machine {
	hasFailed := func(m *machine) bool { return m.failedAtEntry }
	if !becomes(healLimit, func() bool { return slices.ContainsFunc(w.members, hasFailed) }) {
		w.fail("damage: no node has stopped at the failing entry")
	}
	time.Sleep(between(0, 5*time.Second))
	members := w.others(nil)
	return members[slices.IndexFunc(members, hasFailed)]
}

// checkNotApplied is called when a node stops.
func (m *machine) checkNotApplied() {
	if (&witness{name: failingName}).isIn(m.node().Cluster().State()) {
		m.world.fail("damage: the state of %v has a part of the failing entry", m)
	}
}

var stopBeforeAdvice = regexp.MustCompile(`--stop-before (\d+)`)

// recoverBefore follows the advice of "kmsd recover". Without the request, or for another entry, it must drop nothing.
func (o *operator) recoverBefore(m *machine) {
	var dropped *cluster.DroppedEntries
	try := func(index uint64) error {
		return m.execute(func(p *process) error {
			_, err := cluster.Recover(p.ctx, cluster.RecoverConfig{
				Node: m.initNode(), Logger: m.log(), Host: p.host(), StopBefore: index,
				Agree: func(s *cluster.Survivor) error {
					dropped = s.Dropped
					return nil
				},
			})
			return err
		})
	}
	m.removeOldFiles()
	err := try(0)
	if err == nil || !stopBeforeAdvice.MatchString(err.Error()) {
		o.fail("damage: a recovery of %v does not name the failing entry (error: %v)", m, err)
	}
	index := must(strconv.ParseUint(stopBeforeAdvice.FindStringSubmatch(err.Error())[1], 10, 64))
	if err := try(index - 1); !errors.Is(err, cluster.ErrStopBefore) {
		o.fail("damage: a recovery of %v does not refuse to drop a valid entry (error: %v)", m, err)
	}
	for m.mayCrash(150); !m.hasRecovered(); {
		if err := try(index); err != nil && !errors.Is(err, errKilled) {
			o.fail("damage: %v cannot be recovered before entry %d: %v", m, index, err)
		}
	}
	m.trap, m.nonVoter = nil, false
	o.did("recovery before an entry", "%v drops %+v", m, dropped)
	if dropped == nil || dropped.First != index || dropped.Commands["PutParameter"] == 0 {
		o.fail("damage: the recovery of %v does not say that it drops entry %d", m, index)
	}
}
