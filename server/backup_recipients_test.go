package server

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// NewRecipient returns a public key whose identity nobody has.
func NewRecipient(t *testing.T) string {
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	noError(t, err)
	return identity.Recipient().String()
}

// replaceRecipients changes the recipients a number of times, and waits for a backup after each change.
func (n *backupNode) replaceRecipients(times int) {
	for range times {
		n.propose(fsm.SetRecipients{Recipients: []string{NewRecipient(n.t)}})
		n.pass(3 * time.Minute)
	}
}

func TestLastBackupBeforeNewRecipientStays(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ before, change func(*backupNode) }{
		"one change":       {change: func(n *backupNode) { n.replaceRecipients(1) }},
		"repeated changes": {change: func(n *backupNode) { n.replaceRecipients(2 * retainedBurst) }},
		"a new recovery identity": {change: func(n *backupNode) {
			n.propose(fsm.SetRecovery{Recipient: NewRecipient(n.t)})
		}},
		"deleted values have reached the limit": {
			before: func(n *backupNode) {
				for range retainedBurst + 1 {
					n.propose(n.backUpParameter("job"))
				}
			},
			change: func(n *backupNode) { n.replaceRecipients(1) },
		},
		"the backup no longer counts, and a rollback follows": {change: func(n *backupNode) {
			n.propose(fsm.DiscountBackup{Name: n.countedBackup().Name})
			n.replaceRecipients(1)
			n.rollBack(1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n, recovery := startDailyBackups(t)
				if test.before != nil {
					test.before(n)
				}
				n.createKey()
				n.pass(3 * time.Minute)
				last := n.countedPath()
				test.change(n)
				n.schedule = backupSchedule{n: n.adminNode} // as after a restart
				n.createKey()
				n.pass(3 * time.Minute)
				if _, err := n.backUpIntoFullStore(0, syscall.ENOSPC); err == nil {
					t.Fatal("the full store took a backup")
				}
				machine, _, err := readBackup(t, last).Open(recovery)
				if err != nil || machine.Snapshot().Keys() != 2 {
					t.Fatalf("the former identity does not get both keys: %v", err)
				}

				n.cfg.Backups.Keep = time.Hour
				n.pass(2 * time.Hour)
				if _, err := os.Stat(last); !os.IsNotExist(err) {
					t.Errorf("%s has outlasted backup.keep: %v", last, err)
				}
			})
		})
	}
}

func TestBackupsBeforeNewRecipientsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := startDailyBackups(t)
		n.replaceRecipients(retainedBurst + 30)
		// The others are another retained one, an hourly one, the last before the latest change, and the newest.
		n.wantFiles("90 minutes after the burst", 1, retainedBurst+4)
	})
}

// The state lists a limited number of retained backups, which hourly changes reach within a long backup.keep.
func TestNewRecipientsDisplaceNoRetainedBackup(t *testing.T) {
	t.Parallel()
	const keep = 365 * 24 * time.Hour
	s := testkit.Start(t)
	recipients := []string{NewRecipient(t), NewRecipient(t)}
	var indexes []uint64
	for i := range maxRetained + 10 {
		s.Advance(2 * time.Hour)
		s.Apply(t, fsm.SetRecipients{Recipients: []string{recipients[i%2]}})
		state := s.Machine.Snapshot()
		made := fsm.RecordCoverage{
			Backup: fsm.BackupMark{Made: s.Now().UnixMilli(), Index: state.Index()}, Keep: keep.Milliseconds(), File: fsm.BackupFile{Name: "file"},
		}
		planRetention(state, false, &made)
		s.Apply(t, made)
		indexes = append(indexes, state.Index())
	}
	retained := s.Machine.View().Meta().BackupFiles().Retained
	if !slices.EqualFunc(retained, indexes[:maxRetained], func(m fsm.BackupMark, index uint64) bool { return m.Index == index }) {
		t.Errorf("%d backups are retained, want the first %d", len(retained), maxRetained)
	}
}
