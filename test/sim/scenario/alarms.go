package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/wire/admin"
)

// alarms are what the nodes may report, because it is true.
type alarms struct{ clones, forks, damage, failingEntry bool }

// watchAlarms runs in a server's process, and fails the run if the node raises a false alarm.
func (p *process) watchAlarms() {
	m, w := p.machine, p.machine.world
	for ; p.node != nil; time.Sleep(time.Second) {
		s := p.node.Cluster().Status()
		switch {
		case len(s.Clones) > 0 && !w.expected.clones:
			w.fail("false alarm: %v reports the clones %v", m, s.Clones)
		case w.expected.forks:
			continue
		case s.Divergence != "" && !w.expected.damage:
			w.fail("false alarm: %v reports: %s", m, s.Divergence)
		case len(s.Forked) > 0:
			w.fail("false alarm: %v reports a fork with %v", m, s.Forked)
		}
		for _, kept := range s.KeptCopies {
			if s.NotReady == nil && !m.explains(kept) {
				w.fail("false alarm: %v keeps %+v", m, kept)
			}
		}
	}
}

// explains reports whether a kept copy is what a recovery or a rebuild leaves to the operator.
func (m *machine) explains(kept cluster.KeptCopy) bool {
	if kept.Path != m.oldFiles() {
		return m.altered == divergedState
	}
	return kept.Contained || m.failedAtEntry || m.isDamaged("data/before-recovery")
}

// reportsLostBackup reports whether a member's status names a backup with writes that the cluster lacks.
func (m *machine) reportsLostBackup() bool {
	status, err := m.world.operator.client(m).Do(background, admin.GetStatus, nil)
	return err == nil && slices.ContainsFunc(status.Warnings, func(w string) bool { return strings.HasPrefix(w, "a backup has writes that") })
}

func (w *world) checkNoLostBackup() {
	if i := slices.IndexFunc(w.members, (*machine).reportsLostBackup); i >= 0 {
		w.fail("false alarm: %v reports a backup from another history", w.members[i])
	}
}

// checkErased returns an error if a member still has the files from before a resync.
func (w *world) checkErased() error {
	for _, m := range w.members {
		if old := must(filepath.Glob(filepath.Join(m.dataDir(), "raft.forgotten*"))); len(old) > 0 {
			return fmt.Errorf("%v still has %v", m, old)
		}
	}
	return nil
}

// checkLeft requires that a node which has left with a healthy disk has erased its state.
func (m *machine) checkLeft() {
	for _, name := range []string{"raft", "seal", "before-recovery"} {
		if files := filesIn(filepath.Join(m.dataDir(), name)); len(files) > 0 && !m.isTroubled() {
			m.world.fail("destruction: %v has left, but still has %v", m, files)
		}
	}
}

var extraBackup = regexp.MustCompile(`-(\d{8}T\d{6}Z)(?:-or-\w+)?-extra-`)

// checkSuperseded returns an error if the leader's directory has more than one extra backup per hour from the cluster's present
// series since the last rollback, apart from those that a wrong clock has dated in the future and the last ones before a
// jump and before a new recipient.
func (w *world) checkSuperseded() error {
	if w.leader.node() == nil {
		return fmt.Errorf("%v is not running", w.leader)
	}
	var extras []string
	hours := map[time.Time]bool{}
	beforeJump, beforeRecipient := 0, 0
	live := w.leader.node().Cluster().State().View().Meta()
	for _, path := range matching(w.leader.backupDir(), extraBackup) {
		date := must(time.Parse("20060102T150405Z", extraBackup.FindStringSubmatch(path)[1]))
		state := w.backupsOnDisk()[path]
		if state != nil && live.BackupFiles().Retains(state.Index()) { // it has a deleted value, or preceded a new recipient
			continue
		}
		if state != nil && *state.View().Meta().BackupSeries == *live.BackupSeries && state.Index() >= live.Restored && time.Until(date) < time.Minute {
			extras = append(extras, path)
			hours[date.Truncate(time.Hour)] = true
			if date.UnixMilli() <= live.ResumedFrom {
				beforeJump = 1
			}
			if state.Index() < live.RecipientAdded {
				beforeRecipient = 1
			}
		}
	}
	if len(extras) > len(hours)+beforeJump+beforeRecipient {
		return fmt.Errorf("there are %v", extras)
	}
	return nil
}
