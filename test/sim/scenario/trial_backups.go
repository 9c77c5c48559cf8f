package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/wire/admin"
)

// backupLimit is how soon a key must be in a backup. It is twice backup.within.
const backupLimit = 2 * time.Minute

// lostBackup makes the only backups of a witness useless. The status must admit that until a new backup has it.
func lostBackup(accident func(*witnesses)) func(*world) {
	return func(w *world) {
		w.clients.pause()
		l := &witnesses{clients: w.clients}
		l.addWitnesses(2)
		l.awaitCoverage()
		accident(l)
		l.awaitCoverage()
		for _, path := range backupFiles() {
			if !w.restores(path) { // the final checks open any of the files
				check(os.Remove(path))
			}
		}
		for _, m := range w.members {
			m.disk.Flush()
		}
	}
}

// awaitCoverage waits until all members report that no key lacks a backup, and checks each such claim.
func (l *witnesses) awaitCoverage() {
	for _, m := range l.others(nil) {
		if !becomes(backupLimit, m.claimsCoverage) {
			l.fail("backups: after %v, %v still reports keys that are in no backup", backupLimit, m)
		}
		if !slices.ContainsFunc(backupFiles(), func(path string) bool { return l.restores(path, l.all...) }) {
			l.fail("backups: %v reports that all keys are in a backup, but none of %v restores them", m, backupFiles())
		}
	}
}

// checkCoverage returns an error if the leader reports that all keys are in a backup, but no member's directory has one
// with them. The operator's own backups are not followed, and nodes look for flipped bits only once an hour.
func (w *world) checkCoverage(keys []string) error {
	if w.backupEvery == 0 || !w.leader.claimsCoverage() {
		return nil
	}
	var list []*witness
	for _, arn := range keys {
		list = append(list, &witness{name: filepath.Base(arn), isKey: true})
	}
	for _, m := range w.members {
		files := must(filepath.Glob(m.backupDir() + "/*.backup"))
		slices.Reverse(files)
		if m.isDamaged("backups/") || slices.ContainsFunc(files, func(path string) bool { return w.restores(path, list...) }) {
			return nil
		}
	}
	return errors.New("no file has all keys")
}

func (m *machine) claimsCoverage() bool {
	unbacked := m.status().Unbacked
	return unbacked != nil && *unbacked == admin.KeyCount{}
}

func backupFiles() []string {
	return slices.Concat(must(filepath.Glob("backups*/*.backup")), must(filepath.Glob("node*/backups/*.backup")))
}

// restores reports whether the current recovery identity opens a backup, and finds the witnesses in it.
func (w *world) restores(path string, list ...*witness) bool {
	file, err := backup.Read(bytes.NewReader(must(os.ReadFile(path))))
	if err != nil {
		return false
	}
	state, _, err := file.Open(w.recovery)
	return err == nil && len(within(state.Snapshot(), list)) == len(list)
}

// listingLimit is how soon the leader must notice that a backup is gone.
const listingLimit = time.Minute

func deleteNewestBackup(l *witnesses) {
	for _, path := range backupFiles() {
		if l.restores(path, l.newest()) {
			l.injected("deleted backup", "%s", path)
			check(os.Remove(path))
		}
	}
	if chance(0.5) {
		restart(l.world, l.leader)
	}
	time.Sleep(listingLimit)
}

func rotateRecovery(l *witnesses) {
	l.operator.did("new recovery identity", "the old one is lost")
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	l.recovery = must(age.GenerateX25519Identity())
	l.keepSecret("the new recovery identity", l.recovery.String())
	l.operator.retry("rotating the recovery identity", func(c *adminclient.Client) error {
		_, err := c.Do(background, admin.SetRecoveryRecipient, &admin.SetRecoveryRecipientRequest{Recipient: l.recovery.Recipient().String()})
		return err
	})
}
