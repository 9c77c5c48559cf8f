package servicetest_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// If a key's deletion is canceled or rescheduled, or the key is disabled, between the leader's
// decision and its command, nothing happens and nothing is audited.
func TestKeyChangesUnderTheDecision(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		decided fsm.Type
		change  func(t *testing.T, s *testkit.Solo, id string)
		state   awstypes.KeyState
	}{
		"cancelled":                 {fsm.TypeDeleteKey, func(t *testing.T, s *testkit.Solo, id string) { s.Apply(t, cancelDeletion(id)) }, awstypes.Disabled},
		"cancelled and scheduled":   {fsm.TypeDeleteKey, cancelAndSchedule, awstypes.PendingDeletion},
		"disabled":                  {fsm.TypeRotateKey, disable, awstypes.Disabled},
		"rotation rescheduled":      {fsm.TypeRotateKey, func(t *testing.T, s *testkit.Solo, id string) { rotateEvery(t, s, id, 90) }, awstypes.Enabled},
		"rotation ended":            {fsm.TypeRotateKey, func(t *testing.T, s *testkit.Solo, id string) { rotateEvery(t, s, id, 0) }, awstypes.Enabled},
		"scheduled to be deleted":   {fsm.TypeRotateKey, func(t *testing.T, s *testkit.Solo, id string) { scheduleDeletion(t, s, id) }, awstypes.PendingDeletion},
		"deleted by another leader": {fsm.TypeDeleteKey, deleteNow, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := testkit.Start(t)
				id := s.NewKey(t)
				if row.decided == fsm.TypeDeleteKey {
					scheduleDeletion(t, s, id)
				} else {
					rotateEvery(t, s, id, 90)
				}
				decided := 0
				s.Fault = func(cmd fsm.Command) error {
					if cmd.Type == row.decided {
						decided++
						row.change(t, s, id)
					}
					return nil
				}
				defer runLeader(t, s, s.Service)()
				advanceAndScan(s, 90*day)
				if decided != 1 {
					t.Fatalf("decided %d times, want once", decided)
				}
				if row.state != "" {
					wantSame(t, stateOf(t, s, id), row.state)
					wantRotations(t, s, id, 0, "")
				}
				if n := len(s.Events(t, "RotateKey")) + len(s.Events(t, "DeleteKey")); n != 0 {
					t.Errorf("%d events were recorded", n)
				}
			})
		})
	}
}

func disable(t *testing.T, s *testkit.Solo, id string) {
	s.Apply(t, fsm.SetKeyState{Account: testkit.Account, Region: testkit.Region, KeyID: id})
}

func cancelAndSchedule(t *testing.T, s *testkit.Solo, id string) {
	s.Apply(t, cancelDeletion(id))
	scheduleDeletion(t, s, id)
}

func deleteNow(t *testing.T, s *testkit.Solo, id string) {
	s.Apply(t, fsm.DeleteKey{Account: testkit.Account, Region: testkit.Region, KeyID: id, DeletionDate: key(t, s, id).DeletionDate})
}

// If a leader crashes between the command and its audit record, the next leader writes the record
// with the same event ID, and does not repeat the task.
func TestLeaderDiesBeforeTheRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		rotating, ending := s.NewKey(t), s.NewKey(t)
		rotateEvery(t, s, rotating, 90)
		date := scheduleDeletion(t, s, ending)
		s.Prune(t)
		s.AuditLog.Fault = func(*audit.Record) error { return errBroken }
		s.Advance(90 * day)
		stop := runLeader(t, s, s.Service)
		synctest.Sleep(10 * time.Second)
		stop()
		if len(s.Events(t, "RotateKey"))+len(s.Events(t, "DeleteKey")) != 0 {
			t.Fatal("recorded")
		}
		left := pending(t, s)
		if len(left) != 2 {
			t.Fatalf("%d records are pending, want 2", len(left))
		}
		s.AuditLog.Fault = nil
		lead(t, s, 5*time.Minute)
		wantRotations(t, s, rotating, 1, "AUTOMATIC")
		wantDeleted(t, s, ending, s.Now())
		if date.After(s.Now()) {
			t.Error("early")
		}
		for _, p := range left {
			recs := s.Events(t, p.EventName)
			if len(recs) != 1 || recs[0]["eventID"] != p.EventID {
				t.Errorf("%s was recorded as %v, want once as %s", p.EventName, recs, p.EventID)
			}
		}
		if n := len(pending(t, s)); n != 0 {
			t.Errorf("%d records are pending in the end", n)
		}
	})
}

// Scheduled tasks must survive failing proposals. before holds the errors of proposals that are
// never applied, and after those of proposals whose reply is lost.
func TestDueWorkFails(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct{ before, after []error }{
		"all is well":           {nil, nil},
		"no leader any more":    {[]error{awstypes.ErrNotLeader, awstypes.ErrNotLeader}, nil},
		"queue full":            {[]error{awstypes.ErrUnavailable, awstypes.ErrUnavailable, awstypes.ErrUnavailable}, nil},
		"command lost":          {[]error{awstypes.ErrOutcomeUnknown, awstypes.ErrOutcomeUnknown}, nil},
		"reply lost":            {nil, []error{awstypes.ErrOutcomeUnknown}},
		"cannot be sealed":      {[]error{errBroken}, nil},
		"lost, then reply lost": {[]error{awstypes.ErrOutcomeUnknown}, []error{awstypes.ErrOutcomeUnknown}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := testkit.Start(t)
				id := s.NewKey(t)
				rotateOnDemand(t, s, id)
				before, after := failInSequence(row.before), failInSequence(row.after)
				only := func(f func(fsm.Command) error) func(fsm.Command) error {
					return func(cmd fsm.Command) error {
						if cmd.Type != fsm.TypeRotateKey {
							return nil
						}
						return f(cmd)
					}
				}
				s.Fault, s.Lost = only(before), only(after)
				defer runLeader(t, s, s.Service)()
				synctest.Sleep(5 * time.Minute)
				wantRotations(t, s, id, 1, "ON_DEMAND")
				if n := len(s.Events(t, "RotateKey")); n != 1 {
					t.Errorf("%d records, want 1", n)
				}
			})
		})
	}
}

// With two concurrent leaders, every key is rotated once.
func TestTwoLeaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		var ids []string
		for range 20 {
			ids = append(ids, s.NewKey(t))
			rotateOnDemand(t, s, ids[len(ids)-1])
		}
		first, second := runLeader(t, s, s.Service), runLeader(t, s, s.NewService())
		advanceAndScan(s, 0)
		first()
		second()
		for _, id := range ids {
			wantRotations(t, s, id, 1, "ON_DEMAND")
		}
	})
}

// A failing key is skipped for a while. Failing keys never block the others, however many there
// are.
func TestFailingKeysBlockNobody(t *testing.T) {
	t.Parallel()
	for _, bad := range []int{1, 500} {
		t.Run(fmt.Sprint(bad), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := testkit.Start(t)
				failing := map[string]bool{}
				var healed atomic.Bool
				var attempts atomic.Int64
				by := s.NewServiceWith(func(cfg *service.Config) {
					for _, work := range cfg.Due {
						plan := work.Plan
						work.Plan = func(v *fsm.View, k *fsm.Key, now int64, details *audit.Params) (fsm.Args, error) {
							if failing[k.ID] && !healed.Load() {
								attempts.Add(1)
								return nil, errBroken
							}
							return plan(v, k, now, details)
						}
					}
				})
				for _, id := range plainKeys(t, s, bad) {
					failing[id] = true
					rotateEvery(t, s, id, 90)
				}
				s.Advance(time.Hour)
				good := s.NewKey(t)
				rotateEvery(t, s, good, 90)
				s.Advance(100 * day)
				defer runLeader(t, s, by)()
				synctest.Sleep(10 * time.Second)
				wantRotations(t, s, good, 1, "AUTOMATIC")
				if n := attempts.Load(); n != int64(bad) {
					t.Errorf("%d attempts at %d failing keys", n, bad)
				}
				healed.Store(true)
				synctest.Sleep(2 * scanWait)
				if n := len(s.Events(t, "RotateKey")); n != bad+1 {
					t.Errorf("%d rotations after the failures ended, want %d", n, bad+1)
				}
			})
		})
	}
}

// A leader that cannot write audit records runs no task that needs one.
func TestDueWorkWithoutAuditLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		id := s.NewKey(t)
		rotateOnDemand(t, s, id)
		s.AuditLog.HealthErr = store.ErrUnhealthy
		proposed := 0
		s.Fault = func(fsm.Command) error { proposed++; return nil }
		stop := runLeader(t, s, s.Service)
		synctest.Sleep(10 * time.Second)
		stop()
		if proposed != 0 {
			t.Errorf("%d proposals", proposed)
		}
		s.AuditLog.HealthErr = nil
		defer runLeader(t, s, s.Service)()
		advanceAndScan(s, 0)
		wantRotations(t, s, id, 1, "ON_DEMAND")
	})
}

// Clients' writes continue while a long backlog is processed.
func TestBacklog(t *testing.T) {
	t.Parallel()
	backlog := int64(sweep.Size(200, 2000))
	s := testkit.Start(t)
	client := s.NewKey(t)
	for _, id := range plainKeys(t, s, int(backlog)) {
		rotateOnDemand(t, s, id)
	}
	// Every twentieth rotation stays in flight until a client's write has completed.
	var rotated atomic.Int64
	paused, resume := make(chan struct{}, backlog), make(chan struct{})
	s.Fault = func(cmd fsm.Command) error {
		if cmd.Type == fsm.TypeRotateKey && rotated.Add(1)%20 == 0 {
			paused <- struct{}{}
			<-resume
		}
		return nil
	}
	stop := runLeader(t, s, s.Service)
	defer stop()
	defer close(resume)
	for writes := range backlog / 20 {
		<-paused
		s.Must(t, []string{"DisableKey", "EnableKey"}[writes%2], obj{"KeyId": client})
		if got, want := rotated.Load(), 20*(writes+1); got != want {
			t.Fatalf("%d rotations were proposed, want %d: only one may be in flight", got, want)
		}
		resume <- struct{}{}
	}
}

// After a restore, dated tasks are suspended until they are resumed. On-demand tasks still run.
func TestDueWaitsAfterRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		dying, turning, asked := s.NewKey(t), s.NewKey(t), s.NewKey(t)
		scheduleDeletion(t, s, dying)
		rotateEvery(t, s, turning, 90)
		s.RestoreFromBackup(t)
		stop := runLeader(t, s, s.Service)
		defer stop()
		rotateOnDemand(t, s, asked)
		advanceAndScan(s, 100*day)
		if key(t, s, dying).State != awstypes.PendingDeletion || len(generations(t, s, turning)) != 1 {
			t.Error("a key was destroyed or rotated by its date")
		}
		if n := len(generations(t, s, asked)); n != 2 {
			t.Errorf("a rotation on demand: %d materials, want 2", n)
		}
		s.Apply(t, fsm.ResumeDue{})
		advanceAndScan(s, 0)
		if _, there := s.Machine.View().Key(testkit.Region, dying); there || len(generations(t, s, turning)) != 2 {
			t.Error("after the resumption the key was not destroyed, or the other not rotated")
		}
	})
}
