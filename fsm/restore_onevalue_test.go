package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// writeVersions adds numbered versions to the secret and the parameter "db".
func (d *driver) writeVersions(from, to int64) {
	d.t.Helper()
	for n := from; n <= to; n++ {
		s := newSecret("db")
		if live, ok := d.View().Secret(account, region, "db"); ok {
			s = *live
		}
		d.ok(putVersion(s, fmt.Sprint("v", n), d.time))
		p := putParameter("db", n)
		p.Version.Created = d.time
		d.ok(p)
	}
}

func (d *driver) keptValues() (secret, parameter []fsm.KeptValue) {
	return d.View().KeptSecret(new(d.secret(region, "db"))), d.View().KeptParameter(d.parameter("db"))
}

func (d *driver) restoreSteps(steps ...fsm.KeptValue) {
	d.t.Helper()
	for _, step := range steps {
		d.ok(fsm.RestoreValue{Kept: step})
	}
}

func (d *driver) wantPrinted(what, want string, got ...any) {
	d.t.Helper()
	if text := fmt.Sprintln(got...); text != want+"\n" {
		d.t.Errorf("%s: got %swant %s", what, text, want)
	}
}

func TestRestoredValueGoldens(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.writeVersions(1, 2)
	secret, parameter := d.keptValues()
	checkGolden(t, "-secret", fsm.RestoreValue{Kept: secret[0]})
	checkGolden(t, "-parameter", fsm.RestoreValue{Kept: parameter[0]})
	parameter[0].Policy, parameter[0].PolicyID = "{}", "share-1"
	checkGolden(t, "-policy", fsm.RestoreValue{Kept: parameter[0]})
}

func TestRestoredValuesLackTheirSettings(t *testing.T) {
	t.Parallel()
	source, d := started(t, nil), started(t, nil)
	source.ok(fullSecret("db"))
	source.ok(putExpiring("db", 1, start+day))
	source.ok(shareParameter("db", "policy"))
	secret, parameter := source.keptValues()
	secret[0].Secret, parameter[0].Parameter = new(source.secret(region, "db")), source.parameter("db")
	d.restoreSteps(secret[0], parameter[0])
	s, p := d.secret(region, "db"), d.parameter("db")
	d.wantPrinted("settings", "true <nil> [] true [] [] []",
		s.PolicyHash == [32]byte{}, s.Rotation, s.Replicas, p.Share == fsm.ParameterShare{}, p.Policies, s.Restoring, p.Restoring)
}

func TestRestoredValuesOutlastCollection(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	collectAfter := func(days int64) []string {
		d.time += days * day
		d.ok(fsm.CollectSecretVersions{Secret: secretRef(region, "db")})
		return d.versionIDs(region, "db")
	}
	d.writeVersions(1, 2)
	d.ok(labelParameter("db", 1, "moved", "free"))
	secret, parameter := d.keptValues()
	d.ok(fsm.UnlabelParameter(labelParameter("db", 1, "moved", "free")))
	d.writeVersions(3, 110)
	d.ok(labelParameter("db", 110, "moved"))
	collectAfter(2)
	backup := d.Snapshot()

	d.restoreSteps(slices.Concat(secret, parameter)...)
	rollback, _ := d.preview(backup, true)
	d.ok(rollback)
	p := d.parameter("db")
	d.wantPrinted("the secret", "[v1 v2 v11] v110", collectAfter(6)[:3], new(d.secret(region, "db")).Holder(fsm.StageCurrent))
	d.wantPrinted("the parameter", "[1 2 11] [moved]", p.Versions()[:3], p.LabelsOf(110))
	d.ok(labelParameter("db", 1, "moved"))
	d.writeVersions(111, 160) // the limit of 150 ignores restored versions
	d.wantPrinted("a week later", "v61 [1 2]", collectAfter(2)[0], d.parameter("db").Earlier)
	d.writeVersions(161, 210)
	d.wantPrinted("100 writes later", "[1] 101", d.parameter("db").Earlier, d.TableSizes()["parameterVersions"])
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("db")}})
	d.wantPrinted("after the deletion", "0", d.TableSizes()["parameterVersions"])
}

func TestRestoredValuesAfterARollback(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.writeVersions(1, 1)
	d.ok(labelParameter("db", 1, "taken"))
	backup := d.Snapshot()
	d.writeVersions(2, 3)
	d.ok(labelParameter("db", 2, "taken", "free"))
	secret, parameter := d.keptValues()
	rollback, _ := d.preview(backup, false)
	d.ok(rollback)
	d.ok(putVersion(d.secret(region, "db"), "new", d.time)) // takes the place of v2 in the order

	d.refused(fsm.RestoreValue{Kept: parameter[1]}, awstypes.CodeConflict, "The current version must be restored first. Run the restore again.")
	d.restoreSteps(slices.Concat(secret[:2], parameter[:2])...)
	d.refused(fsm.RestoreValue{Kept: parameter[2]}, awstypes.CodeAlreadyExists, "The cluster already has this value.")
	p := d.parameter("db")
	d.wantPrinted("the parameter", "1 3 [taken] [free]", p.Oldest, p.Latest, p.LabelsOf(1), p.LabelsOf(2))
	d.wantPrinted("the secret", "4 [{AWSCURRENT new} {AWSPREVIOUS v1}]", len(d.versionIDs(region, "db")), d.secret(region, "db").Stages)
}

func TestPartsHoldThreeFullValues(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for i := range 30 {
		c := putVersion(newSecret(fmt.Sprint("s", i)), "v", start)
		c.Version.Ciphertext = make([]byte, 65<<10)
		d.ok(c)
	}
	if n := len(slices.Collect(d.Snapshot().Parts())); n > 11 {
		t.Errorf("30 values take %d commands", n)
	}
}

func TestRestoredVersionsOfAReplicatedSecret(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fullSecret("db"))
	backup := d.Snapshot()
	lost := putVersion(d.secret(region, "db"), "v2", d.time)
	lost.Secret.MoveStage("free", "v2")
	d.ok(lost)
	step := func(region string) fsm.RestoreValue {
		return fsm.RestoreValue{Kept: d.View().KeptSecret(new(d.secret(region, "db")))[0]}
	}
	primary, replica := step(region), step(replicaRegion)
	d.rollBack(backup, false)
	d.ok(putVersion(d.secret(region, "db"), "v3", d.time)) // takes the place of v2 in the order

	d.refused(replica, awstypes.CodeConflict, "The secret is a replica. Restore the versions of its primary in "+region+".")
	d.ok(primary)
	d.wantPrinted("labels", "[{AWSCURRENT v3} {AWSPREVIOUS v1}]", d.secret(region, "db").Stages)
	d.ok(putVersion(d.secret(region, "db"), "v4", d.time))
	d.wantPrinted("versions", "[v1 v3 v2 v4] [v1 v3 v4] <nil>", d.versionIDs(region, "db"), d.versionIDs(replicaRegion, "db"), d.CheckValues())
}
