//go:build drill

package integration_test

import (
	"regexp"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// followManual runs the manual's procedures on a healthy cluster. The last one replaces the cluster.
func (d *badDay) followManual() {
	for _, m := range d.alive() {
		d.asRoot(m, "cp /usr/local/bin/kmsd .")
		d.runBlock(m, manual.Upgrade, "Rolling upgrade", "sh kms1 kms2 kms3")
	}
	d.wantServed()

	old := d.n1.root().RootKeyID
	d.runBlock(d.n1, manual.Seals, "Rotate the root key", "sh kms1")
	d.awaitRoot(old)

	d.rollBackOnNode()

	d.runBlock(d.n1, manual.Seals, "Change the seal", "sh kms1")
	d.editSeal(d.n1)
	d.runBlock(d.n1, manual.Operations, "Rolling restart", "sh kms1 kms2 kms3")
	d.wantRepaired(d.n1)

	d.restoreOnEmptyHost()
}

// runBlock runs the first block of a kind in a section of the manual. replace has pairs of a text in it and its replacement.
func (d *badDay) runBlock(m *member, page, heading, kind string, replace ...string) {
	d.t.Helper()
	block := manual.Block(d.t, manual.Section(d.t, page, heading), kind)
	block = strings.NewReplacer(append(replace, "\\\n", "", "kms1.example.com:9400", d.n1.api)...).Replace(block)
	for line := range strings.Lines(block) {
		d.mustExecute(m, strings.TrimSpace(line))
	}
}

func (d *badDay) mustExecute(m *member, command string) {
	d.t.Helper()
	if !d.execute(m, command, "") {
		d.t.Fatalf("the manual's command fails on %s: %s", m.name, command)
	}
}

// backUpTo creates a backup on the workstation, and moves it to a machine.
func (d *badDay) backUpTo(m *member) {
	d.runBlock(d.workstation, manual.Backup, "Create a backup", "sh admin")
	d.give(m, "kmsd.backup", textOf(d.t, d.workstation.dir, home, "kmsd.backup"))
	d.asRoot(d.workstation, "rm kmsd.backup")
}

var rollbackOnNode = regexp.MustCompile("On a node, `(sudo [^`]*)`")

// rollBackOnNode undoes the creation of a user.
func (d *badDay) rollBackOnNode() {
	command := rollbackOnNode.FindStringSubmatch(manual.Read(d.t, manual.Rollback))
	if command == nil {
		d.t.Fatal("the manual has no rollback on a node")
	}
	d.backUpTo(d.n1)
	d.revoked = d.n1.user(d.rootKey(), "intruder", listsKeys)
	d.mustExecute(d.n1, strings.Replace(command[1], "FILE", "kmsd.backup", 1))
	d.runBlock(d.n1, manual.Backup, "Resume after a restore", "sh kms1")
	d.wantRepaired(d.n1)
}

// restoreOnEmptyHost takes the backup from the bucket if there is one.
func (d *badDay) restoreOnEmptyHost() {
	m := d.newMachine()
	d.backUpTo(m)
	var replace []string
	if d.store != nil {
		d.awaitNothingUnbacked()
		replace = append(replace, "--from-backup kmsd.backup", "--from-backup "+d.backups)
	}
	if d.ca != "" { // docs/operate/install.md says to omit it
		replace = append(replace, " --api-name kms.example.com", "")
	}
	d.crashAll()
	d.lose(d.n1, d.n2, d.n3)
	d.runBlock(m, manual.Backup, "Restore into a new cluster", "sh kms4", replace...)
	d.runBlock(m, manual.Backup, "Resume after a restore", "sh kms1")
	d.wantRepaired(m)
}
