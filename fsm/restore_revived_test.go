package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestUndoEndsWhatTheRollbackRevived(t *testing.T) {
	t.Parallel()
	const date = start + 8*day
	secret := putVersion(newSecret("db"), "v1", start)
	lateKey := createKey(2)
	lateKey.Key.Created = date + day
	// The revived key is always kept, because clients may have used it. Keys counts those that are not pending deletion.
	type sizes struct{ Keys, Secrets, Parameters, Objects int }
	for name, c := range map[string]struct {
		choice fsm.RevocationChoice
		// during comes between the undo file and the rollback.
		during, after steps
		want          sizes
	}{
		"revived":                        {fsm.UndoRevocations, nil, nil, sizes{}},
		"returned pending deletion":      {fsm.KeepRevocations, nil, nil, sizes{}},
		"revived and disabled":           {fsm.UndoRevocations, nil, steps{setState(1, false)}, sizes{}},
		"key made during the rollback":   {fsm.UndoRevocations, steps{lateKey}, nil, sizes{Keys: 1}},
		"key with an old date, restored": {fsm.UndoRevocations, nil, steps{createKey(2)}, sizes{Keys: 1}},
		"revived key with new material":  {fsm.UndoRevocations, nil, steps{lostRotation(1, 1)}, sizes{Keys: 1}},
		"new value under a revived key":  {fsm.UndoRevocations, nil, steps{putVersion(newSecret("new"), "v1", date)}, sizes{Keys: 1, Secrets: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			d := atNewestVersion(t, createKey(1), secret, putParameter("db", 1), createKMIPObject(1))
			backup := d.Snapshot()
			d.all(fsm.DestroySecret{Secret: secret.Secret.Ref()}, fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("db")}},
				destroyKMIPObject(1), scheduleDeletion(1, date))
			d.atTime(date + day).all(deleteKey(1, date))
			undoFile := d.Snapshot()
			d.all(c.during...)
			rollback, _ := d.choose(backup, true, c.choice)
			rollback.Options.BackupTime = start + day
			d.ok(rollback)
			d.all(c.after...)

			d.rollBackAnd(fsm.UndoRevocations, undoFile, true)
			n := d.TableSizes()
			revived, ok := d.View().Key(region, keyID(1))
			switch {
			case !ok || revived.State == awstypes.Enabled:
				t.Fatalf("the revived key is %+v", revived)
			case revived.State == awstypes.PendingDeletion:
				n["keys"]--
				if days := (revived.DeletionDate - d.time + day/2) / day; days != 30 {
					t.Errorf("the revived key is destroyed in %d days", days)
				}
			}
			wantEqual(t, "records", sizes{n["keys"], n["secrets"], n["parameters"], n["kmipObjects"]}, c.want)
		})
	}
}
