package main

import (
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/test/sim/simnet"
	"github.com/kmsd/kmsd/test/sim/simrt"
	"github.com/kmsd/kmsd/wire/admin"
)

// A reverting is the plan for restoring older images of some disks.
type reverting struct {
	disks     string // a minority, a majority or all
	onlyData  bool   // the audit logs and the machines' own backups are on other disks
	intact    string // whether the other members are running, stopped or crashed then
	start     string // of the reverted members: apart from the others, in contact, or in contact from different moments
	elections int    // between the images and the reversion
	// The rest happens before the contact.
	equalTerms, outgrow, compact, hideBackups bool
	rotation                                  string // of the root key: in the lost or the new history, or in none
	// expiry lets the retention of backups pass afterward.
	expiry bool
}

func chooseReverting() finale {
	return reverting{
		disks: pick("a minority", "a majority", "a majority", "a majority", "all"), onlyData: chance(0.5),
		intact: pick("running", "stopped", "crashed"), elections: pick(0, 1, 1, 3),
		start:      pick("apart", "apart", "apart", "apart", "in contact", "from different moments"),
		equalTerms: chance(0.6), outgrow: chance(0.7), compact: chance(0.4), hideBackups: chance(0.3),
		rotation: pick("none", "none", "none", "lost", "new"), expiry: chance(0.5),
	}
}

// A reversion plays that plan.
type reversion struct {
	*witnesses
	plan                       reverting
	everyone, reverted, intact []*machine
	// strays are those that are no part of the cluster after the contact.
	strays []*machine
	// lostEnd is the index, and lostTerm the term, at which the lost history ends.
	lostEnd, lostTerm uint64
	revoked           revocation
	// timeIsAhead is set if a wrong clock has moved the state's time, so that new records seem older than the fork.
	timeIsAhead bool
}

func (p reverting) play(l *witnesses) {
	r := &reversion{witnesses: l, plan: p, everyone: l.others(nil)}
	stateTime, _ := r.stateTimes()
	r.timeIsAhead = stateTime.After(time.Now())
	r.chooseDisks()
	r.revoked = r.newRevocation()
	r.addWitnesses(1)
	images := map[*machine]image{}
	for _, m := range r.reverted {
		if len(images) > 0 && p.start == "from different moments" && chance(0.6) {
			r.addWitnesses(1)
			time.Sleep(positionDelay) // an image is like a crash
		}
		images[m] = takeImage(r.revertedDir(m))
	}
	r.writeLostHistory()
	r.revert(images)
	if p.start == "apart" {
		r.stayApart()
	}
	r.makeContact()
	r.checkAllCopies()
	r.restartAll(r.everyone)
	r.awaitService()
	r.outliveBackups()
	r.checkAllCopies()
	r.checkBackupsReported()
	r.repairCluster()
}

func (r *reversion) chooseDisks() {
	wanted := map[string]int{"a minority": pick(1, r.size/2), "a majority": pick(r.size/2+1, r.size-1), "all": r.size}[r.plan.disks]
	for _, m := range r.everyone {
		if m.nonVoter && (wanted == r.size || chance(0.5)) || !m.nonVoter && len(voters(r.reverted)) < wanted {
			r.reverted = append(r.reverted, m)
		} else {
			r.intact = append(r.intact, m)
		}
	}
}

func (r *reversion) revertedDir(m *machine) string {
	if r.plan.onlyData {
		return m.dataDir()
	}
	return m.String()
}

func (w *world) isMajority(machines []*machine) bool { return 2*len(voters(machines)) > w.size }

// writeLostHistory makes the writes that the images lack.
func (r *reversion) writeLostHistory() {
	r.addWitnesses(pick(1, 4))
	r.revoke(r.revoked)
	for range r.plan.elections {
		r.replaceLeader()
	}
	if r.plan.rotation == "lost" {
		rotateRootKey(r.operator)()
		r.awaitSettled()
	}
	r.addWitnesses(pick(1, 4))
	if r.plan.disks == "all" || chance(0.3) {
		r.awaitBackup()
	}
	if chance(0.3) {
		r.compactLogs()
	}
	r.addWitnesses(pick(0, 2))
	status := r.leader.node().Cluster().Status()
	r.lostEnd, r.lostTerm = status.Applied, status.Term
}

func (r *reversion) replaceLeader() {
	r.leader.shutDown()
	r.awaitService()
}

func (r *reversion) compactLogs() {
	for range 2 {
		r.writeAround(nil)
		r.takeSnapshots()
	}
}

// awaitBackup gives the leader the time for an automatic backup of the newest witness.
func (r *reversion) awaitBackup() {
	if r.backupEvery > 0 {
		becomes(time.Minute, func() bool { return len(lacking(r.backupsOnDisk(), []*witness{r.newest()})) == 0 })
	}
}

// positionDelay is how long after a write a crash may make a node forget that it was committed, with a margin for slow disks.
const positionDelay = 2 * time.Second

// revert restores the images, and leaves their machines stopped. What no disk has any more is not owed.
func (r *reversion) revert(images map[*machine]image) {
	r.injected("reverted disks: "+r.plan.disks, "%v, but not %v", r.reverted, r.intact)
	if r.plan.intact == "crashed" {
		time.Sleep(positionDelay)
	}
	left := runningStates(r.intact)
	r.expected.forks = true
	for _, m := range r.reverted {
		m.held, m.mayBeOutdated = true, true
		m.cutPower()
		images[m].replace(r.revertedDir(m))
		m.disk.Flush()
	}
	for _, m := range r.intact {
		m.held = r.plan.intact != "running"
		switch r.plan.intact {
		case "stopped":
			m.shutDown()
		case "crashed":
			pick(m.kill, m.cutPower)()
		}
	}
	clear(r.backups) // their names can be used again
	maps.Copy(left, r.backupsOnDisk())
	maps.Copy(left, statesOnDisk(r.reverted))
	r.checkPrefixes(left)
	gone := lacking(left, r.owed)
	r.owed = slices.DeleteFunc(r.owed, func(x *witness) bool { return slices.Contains(gone, x) })
}

// stayApart starts the reverted members out of reach of the others. A majority of them writes a new history.
func (r *reversion) stayApart() {
	r.setLinksBetween(r.reverted, r.intact, simnet.Link{Cut: true})
	if r.plan.hideBackups && r.sharedBackups {
		defer r.unmountBackups()()
	}
	startAll(r.reverted)
	if !r.isMajority(r.reverted) {
		time.Sleep(between(2*time.Second, 6*time.Second))
		return
	}
	r.members = slices.Clone(r.reverted)
	r.awaitService()
	r.addWitnesses(pick(0, 1, 3))
	status := func() (applied, term uint64) {
		s := r.leader.node().Cluster().Status()
		return s.Applied, s.Term
	}
	for _, term := status(); r.plan.equalTerms && term < r.lostTerm; _, term = status() {
		r.replaceLeader()
	}
	if r.plan.rotation == "new" {
		r.operator.did("root key rotation", "in the new history: %v", errorOf(r.operator.client(r.leader).Do(background, admin.RotateRootKey, nil)))
	}
	for applied, _ := status(); r.plan.outgrow && applied < r.lostEnd+3; applied, _ = status() {
		r.addWitnesses(2)
	}
	if r.plan.compact {
		r.compactLogs()
	}
	if _, term := status(); term == r.lostTerm {
		r.injected("equal terms", "both histories are in term %d", term)
	}
}

// unmountBackups makes the shared directory unreachable, until the returned function is called.
func (w *world) unmountBackups() (mount func()) {
	const away = sharedBackupDir + "-unmounted"
	w.injected("unreachable backups", "until the contact")
	check(errors.Join(os.Rename(sharedBackupDir, away), os.WriteFile(sharedBackupDir, nil, 0o600)))
	return func() { check(errors.Join(os.Remove(sharedBackupDir), os.Rename(away, sharedBackupDir))) }
}

// outliveBackups gives the cluster reasons to delete the backups of the lost history: newer ones, and their age.
func (r *reversion) outliveBackups() {
	if r.backupEvery == 0 || len(lacking(runningStates(r.members), r.owed)) == 0 {
		return
	}
	for r.members[0].node().Cluster().State().Index() <= r.lostEnd {
		r.addWitnesses(2)
	}
	for r.addWitnesses(1); !r.newest().isKey; {
		r.addWitnesses(1)
	}
	r.awaitBackup()
	if r.plan.expiry && r.retention < certificateLife/5 && r.backupEvery < time.Minute {
		r.operator.did("backups grow old", "all clocks advance by %v", r.retention+day)
		simrt.JumpClocks(r.retention + day)
		r.operator.resumeWork()
		time.Sleep((keptBackups + 2) * r.backupEvery)
	}
}

// checkBackupsReported requires a warning if the shared directory has a witness that the cluster lacks.
func (r *reversion) checkBackupsReported() {
	lost := lacking(runningStates(r.members), r.owed)
	if r.sharedBackups && len(lacking(r.backupsOnDisk(), lost)) < len(lost) &&
		!becomes(healLimit, func() bool { return slices.ContainsFunc(r.members, (*machine).reportsLostBackup) }) {
		r.fail("history: no member reports the backups of the lost history")
	}
}

// checkAllCopies searches the members, the disks of the strays and the backups.
func (r *reversion) checkAllCopies() {
	r.compareDigests()
	states := runningStates(r.everyone)
	maps.Copy(states, statesOnDisk(r.strays))
	maps.Copy(states, r.backupsOnDisk())
	r.checkCopies(states)
}
