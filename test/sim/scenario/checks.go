package main

import (
	"errors"
	"time"

	"github.com/kmsd/kmsd/internal/test/canary"
)

// finalChecks lets the cluster finish its work, cuts the power of all machines, and then checks that
// nothing is missing.
func (w *world) finalChecks() {
	w.operator.wait()
	w.await(settleLimit, "the cluster has not settled", w.checkSettled)
	w.compareDigests()
	w.clients.checkHistories()
	time.Sleep(2 * time.Second) // all audit records must be synced by then
	excused := w.clients.excusedUntil
	powerFailureEverywhere(w, nil)
	w.clients.excusedUntil = excused
	w.awaitService()
	w.clients.readAll()
	w.clients.checkHistories()
	keys := w.clients.ledger.checkAll()
	time.Sleep(2 * time.Second) // for the leader to write the audit records of its predecessors
	for _, m := range w.machines {
		m.retired = true
		m.kill()
	}
	w.checkAuditLogs(keys)
	w.checkSecrets()
}

func (c *clients) readAll() {
	for _, r := range c.registers {
		c.await(healLimit, "a read gets no answer", func() error {
			if !c.read(r, c.anyMember()) {
				return errors.New(r.name)
			}
			return nil
		})
	}
	c.pause()
}

// checkSecrets searches all disks, the nodes' logs and the last backup for secrets.
func (w *world) checkSecrets() {
	found, _, err := canary.SearchFiles(".", func(string) bool { return true }, w.canaries...)
	check(err)
	found = append(found, canary.Search("the nodes' logs", w.logs, w.canaries...)...)
	found = append(found, canary.Search("a backup", w.operator.backup.data, w.canaries...)...)
	if len(found) > 0 {
		w.fail("a secret is in a file: %v", found[0])
	}
}
