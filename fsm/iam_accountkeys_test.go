package fsm_test

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func tenantKey(c fsm.CreateKey) fsm.CreateKey {
	c.Key.Account = tenant
	return c
}

func tenantManagedKey(i int) fsm.CreateManagedKey {
	c := managedKey(i, "s3")
	c.Key.Account = tenant
	return c
}

// deleteTenantKeys returns the date of the first step, and the number of steps.
func (d *driver) deleteTenantKeys() (first int64, steps int) {
	d.t.Helper()
	first = d.time + 1 + 30*day
	for after := ""; steps == 0 || after != ""; steps++ {
		c := fsm.DeleteAccountKeys{Account: tenant, DeletionDate: d.time + 1 + 30*day}
		c.Keys, after = d.View().NextKeysToDelete(tenant, after, c.DeletionDate)
		d.ok(c)
	}
	return first, steps
}

// destroyDue does what the leader does until a time.
func (d *driver) destroyDue(until int64) {
	d.t.Helper()
	for {
		due := d.View().DueDeletions(until-day/24, 1)
		if len(due) == 0 {
			return
		}
		k := due[0]
		d.atTime(max(d.time+1, k.DeletionDate+day/24)).ok(fsm.DeleteKey{Account: k.Account, Region: k.Region, KeyID: k.ID, DeletionDate: k.DeletionDate})
	}
}

func (d *driver) tenantKeys() [2]int {
	staying, pending := d.View().CountAccountKeys(tenant)
	return [2]int{staying, pending}
}

func TestDeleteAccountKeysPostponesNothing(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createAccount(tenant))
	d.ok(createKey(0))
	d.ok(tenantKey(createKey(1)))
	d.ok(tenantKey(createKey(2)))
	d.ok(tenantManagedKey(3))
	early := d.time + 1 + 7*day
	d.ok(fsm.ScheduleKeyDeletion{Account: tenant, Region: region, KeyID: keyID(2), Window: 7, DeletionDate: early})
	named := fsm.DeleteAccountKeys{Account: tenant, DeletionDate: d.time + 29*day}
	for _, i := range []int{0, 2, 9} { // another account's key, a pending one and a missing one
		named.Keys = append(named.Keys, fsm.RegionalID{Region: region, KeyID: keyID(i)})
	}
	d.refused(named, awstypes.CodeConflict, "The account "+tenant+" is not closed.")
	d.ok(fsm.CloseAccount{ID: tenant})
	d.refused(named, awstypes.CodeValidation, "The deletion date lies within the waiting period.")
	named.DeletionDate += 2 * day
	d.ok(named)
	wantEqual(t, "keys", d.tenantKeys(), [2]int{2, 1})

	date, _ := d.deleteTenantKeys()
	d.atTime(d.time + day).deleteTenantKeys()
	for i, want := range []int64{0, date, early, date} {
		wantEqual(t, "date", d.key(i).DeletionDate, want)
	}
	d.destroyDue(date + day)
	wantEqual(t, "keys", d.tenantKeys(), [2]int{})
	wantEqual(t, "the other account's key", d.key(0).State, awstypes.Enabled)
}

func TestDeleteAccountKeysEndsAMultiRegionSetIn30Days(t *testing.T) {
	t.Parallel()
	const eu, ap = "eu-west-1", "ap-south-1"
	for name, test := range map[string]struct {
		scheduled []string // for 7 days, by the account
		days      int64
	}{
		"nothing is pending": {nil, 30},
		"one replica":        {[]string{eu}, 30},
		"both replicas":      {[]string{eu, ap}, 30},
		"the primary":        {[]string{region}, 30},
		"everything":         {[]string{eu, ap, region}, 14},
	} {
		d := started(t, nil)
		d.ok(createAccount(tenant))
		d.ok(tenantKey(createMRK()))
		for _, to := range []string{eu, ap} {
			c := replicate(region, to)
			c.Account = tenant
			d.ok(c)
		}
		for _, in := range test.scheduled {
			c := scheduleMRK(in, d.time+1+7*day)
			c.Account = tenant
			d.ok(c)
		}
		d.ok(fsm.CloseAccount{ID: tenant})
		end := d.time + test.days*day
		d.deleteTenantKeys()
		d.atTime(d.time + day).deleteTenantKeys()
		materials := func() int {
			all, _ := d.View().Materials(mrkID, 0, 9)
			return len(all)
		}
		d.destroyDue(end)
		wantEqual(t, name+": materials at the date", materials(), 1)
		d.destroyDue(end + day/8)
		wantEqual(t, name+": materials three hours later", materials(), 0)
		wantEqual(t, name+": keys", d.tenantKeys(), [2]int{})
	}
}

func TestDeleteAccountKeysTakesBoundedSteps(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const keys = 100_000
	d := started(t, nil)
	d.ok(createAccount(tenant))
	for i := range keys {
		c := tenantKey(createKey(i))
		c.Key.Region = mrkRegions[i%len(mrkRegions)]
		d.ok(c)
	}
	d.ok(fsm.CloseAccount{ID: tenant})
	_, steps := d.deleteTenantKeys()
	wantEqual(t, "steps", steps, keys/fsm.MaxAccountKeys)
	wantEqual(t, "keys", d.tenantKeys(), [2]int{0, keys})
	_, steps = d.deleteTenantKeys()
	wantEqual(t, "steps of a repetition", steps, 50)
}

// Nobody could cancel the deletion of an AWS managed key in the reopened account.
func TestRollbackKeepsANewerManagedKeyEnabled(t *testing.T) {
	t.Parallel()
	d := atNewestVersion(t)
	d.ok(createAccount(tenant))
	d.ok(tenantKey(createKey(1)))
	backup := d.Snapshot()
	d.ok(tenantManagedKey(2))
	d.ok(fsm.CloseAccount{ID: tenant})
	d.deleteTenantKeys()
	d.rollBackAnd(fsm.UndoRevocations, backup, true)
	for i := 1; i <= 2; i++ {
		if k := d.key(i); k.State != awstypes.Enabled || k.DeletionDate != 0 {
			t.Errorf("got %+v", k)
		}
	}
}

func TestRollbackThatKeepsRevocationsKeepsAnAccountsDeletions(t *testing.T) {
	t.Parallel()
	d := atNewestVersion(t)
	d.ok(createAccount(tenant))
	d.ok(tenantKey(createKey(1)))
	d.ok(tenantManagedKey(2))
	backup := d.Snapshot()
	newer := tenantManagedKey(3)
	newer.Service = "ssm"
	d.ok(newer)
	d.ok(fsm.CloseAccount{ID: tenant})
	date, _ := d.deleteTenantKeys()
	d.rollBackAnd(fsm.KeepRevocations, backup, true)
	for i := 1; i <= 3; i++ {
		wantEqual(t, "date", d.key(i).DeletionDate, date)
	}
}

// Older members would roll such a key back differently.
func TestDeletedManagedKeyIsNotStagedBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	d, source := started(t, nil), atNewestVersion(t, createAccount(tenant), tenantManagedKey(1), fsm.CloseAccount{ID: tenant})
	source.deleteTenantKeys()
	part := fsm.StageState{Restore: restoreID, Records: slices.Collect(source.Snapshot().Parts())[0]}
	d.ok(fsm.VersionBump{Version: fsm.VersionAccountKeyDeletion - 1})
	d.refused(part, awstypes.CodeConflict, "A part of the backup cannot be read.")
	d.ok(fsm.VersionBump{Version: fsm.VersionAccountKeyDeletion})
	d.ok(part)
}
