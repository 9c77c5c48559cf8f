package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/test/kit/canary"
)

// finalChecks lets the cluster finish its work, cuts the power of all machines, and then checks that
// nothing is missing.
func (w *world) finalChecks() {
	w.operator.wait()
	w.await(settleLimit, "the cluster has not settled", w.checkSettled)
	w.compareDigests()
	w.clients.awaitDestruction()
	time.Sleep(auditSyncLimit)
	excused := w.clients.excused
	powerFailureEverywhere(w, nil)
	w.clients.excused = excused
	w.awaitService()
	w.await(healLimit, "a certificate is not renewed", w.checkCertificates)
	w.await(settleLimit, "the cluster has not settled", w.checkSettled)
	w.compareDigests()
	w.awaitCopies()
	w.clients.readAll()
	w.clients.checkHistories()
	keys := w.clients.ledger.checkAll()
	w.awaitAutomaticBackup()
	w.await(healLimit, "extra backups are not superseded", w.checkSuperseded)
	w.checkNoLostBackup()
	w.await(listingLimit, "the status counts a backup that is gone", func() error { return w.checkCoverage(keys) })
	w.await(healLimit, "the cluster is not healthy", w.checkHealthy)
	time.Sleep(2 * time.Second) // for the leader to write the audit records of its predecessors
	for _, m := range w.machines {
		m.retired = true
		m.kill()
	}
	w.checkAuditLogs(keys)
	w.checkAutomaticBackups()
	w.checkSecrets()
}

// checkCertificates returns an error if a member's certificate is in the last fifth of its life.
func (w *world) checkCertificates() error {
	if err := w.checkReady(); err != nil {
		return err
	}
	for _, m := range w.members {
		if left := time.Until(m.node().Cluster().Status().CertificateEnds); left < certificateLife/5-time.Hour {
			return fmt.Errorf("that of %v expires in %v", m, left)
		}
	}
	return nil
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

// checkSecrets searches all disks, the nodes' logs and the backups for secrets.
func (w *world) checkSecrets() {
	for _, m := range w.machines {
		m.searchDisk()
	}
	if w.sharedBackups {
		w.searchFiles(sharedBackupDir)
	}
	w.refuseSecrets(canary.Search("the nodes' logs", w.logs, w.canaries...))
	w.refuseSecrets(canary.Search("a backup", w.operator.backup.data, w.canaries...))
}

func (m *machine) searchDisk() { m.world.searchFiles(m.String()) }

func (w *world) searchFiles(dir string) {
	found, _, err := canary.SearchFiles(dir, func(string) bool { return true }, w.canaries...)
	check(err)
	w.refuseSecrets(found)
}

func (w *world) refuseSecrets(found []canary.Finding) {
	if len(found) > 0 {
		w.fail("a secret is in a file: %v", found[0])
	}
}
