package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// backUpParameter creates a parameter, waits for its extra backup, and returns the command that deletes it.
func (n *backupNode) backUpParameter(name string) fsm.DeleteParameters {
	id := fsm.ParameterID{Account: n.cluster.Status().OperatorAccount, Region: testkit.Region, Path: name}
	n.propose(fsm.PutParameter{Name: name, Version: fsm.ParameterVersion{ParameterID: id, Number: 1, Value: []byte("v")}})
	n.pass(3 * time.Minute)
	return fsm.DeleteParameters{IDs: []fsm.ParameterID{id}}
}

func TestDeletedValueStaysInABackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, recovery := startDailyBackups(t)
		deleteFirst := n.backUpParameter("first")
		deleteSecond := n.backUpParameter("second")
		retained := n.countedPath()
		n.propose(deleteFirst)
		n.schedule = backupSchedule{n: n.adminNode} // as after a restart
		n.backUpParameter("third")
		n.wantFiles("after a deletion", 1, 2)
		n.propose(deleteSecond)
		n.backUpParameter("fourth")
		n.wantFiles("after deleting a value that the retained backup has", 1, 2)
		machine, _, err := readBackup(t, retained).Open(recovery)
		noError(t, err)
		if _, ok := machine.View().Parameter(deleteFirst.IDs[0]); !ok {
			t.Error("the retained backup lacks the deleted value")
		}
		expires := time.UnixMilli(n.cluster.State().View().Meta().BackupFiles().Retained[0].Made).Add(n.cfg.Backups.Keep)
		if held := n.backupStatus().DestroyedInBackups; held == nil || held.Until.Before(expires) {
			t.Errorf("the retained backup expires at %v, but the status has %+v", expires, held)
		}
		n.cfg.Backups.Keep = time.Hour
		n.pass(2 * time.Hour)
		n.wantFiles("after backup.keep", 1, 1)
	})
}

func TestRetainedBackupsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := startDailyBackups(t)
		for i := range retainedBurst + 30 {
			n.propose(n.backUpParameter(fmt.Sprint("job", i)))
		}
		n.wantFiles("90 minutes after the burst", 1, retainedBurst+3) // another retained one, an hourly one and the newest
	})
}

func TestOldValueIsRetainedAfterABurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := startDailyBackups(t)
		for i := range retainedBurst {
			n.propose(n.backUpParameter(fmt.Sprint("job", i)))
		}
		deletion := n.backUpParameter("precious")
		only := n.countedBackup()
		n.pass(time.Hour)
		n.propose(deletion)
		n.pass(3 * time.Minute)
		if !n.cluster.State().View().Meta().BackupFiles().Retains(only.Backup.Index) {
			t.Errorf("%s is not retained, although it alone has the value", only.Name)
		}
	})
}
