package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/server"
)

func anyKey(string) bool { return true }

// loseMachines destroys all members except the survivor, which may be nil, and stops the clients.
func (o *operator) loseMachines(survivor *machine) {
	lost := o.others(survivor)
	o.injected("lost quorum", "%v are lost", lost)
	for _, m := range lost {
		m.destroy()
	}
	o.lostState, o.regrowing = true, true
	o.clients.pause()
}

// continueWith starts the only node of a new cluster, and returns the work that completes the cluster.
func (o *operator) continueWith(m *machine) func() {
	o.repair()
	m.serve()
	o.awaitService()
	o.clients.resume()
	return func() {
		o.resumeWork()
		o.grow()
	}
}

// restoreNewCluster loses all machines, and does what "kmsd init --from-backup" does.
func restoreNewCluster(o *operator) func() {
	if o.backup.data == nil {
		return takeBackup(o)
	}
	if !o.mayLoseMember() {
		return nil
	}
	o.loseMachines(nil)
	m, b := o.newMachine(), o.open(o.backup.data)
	m.mountDisk()
	o.did("new cluster from a backup", "on %v, from the backup of %.4f", m, o.backup.began.Seconds())
	check(server.NoteOrigin(b.state, b.header.Created, time.Now()))
	err := m.execute(func(p *process) error {
		cfg := cluster.RestoredConfig{Node: m.initNode(), State: b.state, Keyring: b.keyring, Now: time.Now()}
		_, err := cluster.InitRestored(p.ctx, cfg)
		return err
	})
	if err != nil {
		o.fail("a backup cannot be restored: %v", err)
	}
	m.cutPower() // what the command has written must be durable
	o.clients.recordAll(operation{kind: rollBack, on: m, began: o.now(), ended: o.now()})
	o.clients.ledger.forgetAfter(o.backup.began, anyKey)
	return o.continueWith(m)
}

// recoverCluster loses all machines but one, which may have fallen behind, and does what "kmsd
// recover" does.
func recoverCluster(o *operator) func() {
	if !o.mayLoseMember() {
		return nil
	}
	m := pick(o.members...)
	o.awaitWrite(m)
	if chance(0.7) {
		isolate(o.world, m)
		time.Sleep(rand.N(5 * time.Second))
	}
	o.loseMachines(m)
	m.retire()
	pick(m.kill, m.cutPower)()
	lastWrite := o.recoverOn(m, false)
	o.did("recovery", "%v has everything up to %.4f", m, lastWrite.Seconds())
	o.clients.mayLoseAfter(lastWrite, m)
	o.clients.ledger.forgetAfter(lastWrite, anyKey)
	o.backup = savedBackup{}
	return o.continueWith(m)
}

// awaitWrite gives a member's log a last entry whose time no clock fault has changed.
func (o *operator) awaitWrite(m *machine) {
	o.resumeWork() // during a jump, the command promises only the state's time
	o.await(healLimit, "the cluster does not serve", func() error { return o.clients.tryWrite(m) })
}

// recoverOn runs the recovery, which may crash. It returns the time up to which the command has
// promised to keep all writes.
func (o *operator) recoverOn(m *machine, takeOver bool) (lastWrite time.Duration) {
	cfg := cluster.RecoverConfig{Node: m.initNode(), Logger: m.log(), TakeOver: takeOver, Agree: func(s *cluster.Survivor) error {
		lastWrite = o.now() - time.Since(s.LastWrite)
		if takeOver && !s.LastCurrent.IsZero() {
			lastWrite = max(lastWrite, o.now()-time.Since(s.LastCurrent))
		}
		return nil
	}}
	m.removeOldFiles()
	m.mayCrash(150)
	for !m.hasRecovered() {
		err := m.execute(func(p *process) error {
			cfg.Host = p.host()
			_, err := cluster.Recover(p.ctx, cfg)
			return err
		})
		if err != nil && !errors.Is(err, errKilled) {
			o.fail("%v cannot be recovered: %v", m, err)
		}
	}
	m.trap, m.nonVoter = nil, false
	return lastWrite
}

// hasRecovered reports whether a recovery has passed its commit point, after which a start completes it.
func (m *machine) hasRecovered() bool {
	return slices.ContainsFunc([]string{"recovery", "before-recovery"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(m.dataDir(), name))
		return err == nil
	})
}

// removeOldFiles removes what an earlier recovery has left, as the command tells the operator to.
func (m *machine) removeOldFiles() {
	check(m.execute(func(*process) error {
		return errors.Join(os.RemoveAll(filepath.Join(m.dataDir(), "before-recovery")), durable.SyncDir(m.dataDir()))
	}))
}
