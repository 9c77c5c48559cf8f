package main

import (
	"errors"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/sim/simnet"
)

// fenceLimit is how soon after contact with the new cluster the old members must have stopped serving.
const fenceLimit = 10 * time.Second

// takeOver does what "kmsd recover --take-over" does, on the non-voter if there is one. The other members lose
// their power or are only cut off, and return afterward.
func takeOver(o *operator) func() {
	if !o.mayLoseMember() {
		return nil
	}
	members := o.others(nil)
	m := members[max(0, slices.IndexFunc(members, func(m *machine) bool { return m.nonVoter }))]
	old, session := o.others(m), o.clients.insist(o.clients.newRole())
	time.Sleep(time.Second) // for the member to record a proof with a correct clock
	o.awaitWrite(m)
	o.clients.ledger.createKeyOn(o.leader)
	var kept time.Duration
	if m.node() != nil && m.node().Cluster().Status().Lease > 0 {
		kept = o.now() + 1
	}
	m.retire()
	pick(m.kill, m.cutPower)()
	if chance(0.3) {
		o.checkTakeOverRefused(m)
	}
	o.leaveBehind(old, m)
	kept = max(kept, o.recoverOn(m, true))
	o.did("take-over", "%v has everything up to %.4f", m, kept.Seconds())
	o.clients.mayLoseAfter(kept, m)
	o.clients.ledger.forgetAfter(kept, anyKey)
	o.backup = savedBackup{}
	rest := o.continueWith(m)
	if r := o.clients.writeAs(session); r.outcome != succeeded {
		o.fail("take-over: an earlier session is refused: %v", r)
	}
	o.checkFenced(old, m)
	return rest
}

func (l *ledger) createKeyOn(m *machine) {
	if r := l.attempt(m, l.keyRequest(), newUUID()); r.outcome == succeeded {
		l.keys = append(l.keys, ledgerKey{r.text("KeyMetadata", "Arn"), r.came})
	}
}

func (o *operator) checkTakeOverRefused(m *machine) {
	m.removeOldFiles()
	err := m.execute(func(p *process) error {
		_, err := cluster.Recover(p.ctx, cluster.RecoverConfig{
			Node: m.initNode(), Logger: m.log(), Host: p.host(), TakeOver: true, Agree: func(*cluster.Survivor) error { return nil },
		})
		return err
	})
	if !errors.Is(err, cluster.ErrTakeOver) {
		o.fail("take-over: it is not refused although the other members are running: %v", err)
	}
}

func (o *operator) leaveBehind(old []*machine, survivor *machine) {
	o.injected("lost site", "%v", old)
	o.setLinksBetween(old, []*machine{survivor}, simnet.Link{Cut: true})
	running := chance(0.5)
	for _, m := range old {
		if m.retire(); !running {
			m.cutPower()
		}
	}
	o.lostState, o.regrowing = true, true
	o.clients.pause()
}

// checkFenced brings the old members into contact with the survivor, perhaps only through one of them. None may serve
// soon afterward, or after a restart without contact. Finally they are destroyed.
func (o *operator) checkFenced(old []*machine, survivor *machine) {
	var grace time.Duration // a member that starts within reach gets none
	if old[0].process != nil || chance(0.3) {
		grace = fenceLimit
		o.setLinksBetween(old[pick(1, len(old)):], []*machine{survivor}, simnet.Link{Cut: true})
	}
	for range 2 {
		for _, m := range old {
			if m.process == nil {
				go m.execute((*process).server) //nolint:errcheck // it is killed below
			}
		}
		time.Sleep(grace)
		for end := o.now() + 5*time.Second; o.now() < end; time.Sleep(100 * time.Millisecond) {
			if r := o.clients.attempt(pick(old...), o.clients.registers[0].read, newUUID()); r.outcome == succeeded {
				o.fail("take-over: the former member %v still serves", r.from)
			}
		}
		for _, m := range old {
			m.cutPower()
		}
		grace = 0
		o.setLinksBetween(old, []*machine{survivor}, simnet.Link{Cut: true})
	}
}
