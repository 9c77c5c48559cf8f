package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// rollBack restores a backup, and returns its changes without the prefixes of the ARNs.
func (d *driver) rollBack(backup *fsm.Snapshot, keepNewer bool) []string {
	d.t.Helper()
	restore, changes := d.preview(backup, keepNewer)
	d.ok(restore)
	owner := region + ":" + account
	short := strings.NewReplacer("arn:aws:secretsmanager:"+owner+":secret:", "", "arn:aws:ssm:"+owner+":parameter/", "")
	return strings.Split(short.Replace(strings.Join(lines(changes), "\n")), "\n")
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("%s: -got+want:\n%s", what, diff)
	}
}

func (d *driver) parameter(path string) *fsm.Parameter {
	d.t.Helper()
	p, ok := d.View().Parameter(parameterID(path))
	if !ok {
		d.t.Fatalf("there is no parameter %s", path)
	}
	return p
}

// changedSecrets returns a backup after which secrets were created, changed, deleted and replaced.
func changedSecrets(t *testing.T) (*driver, *fsm.Snapshot) {
	d := started(t, nil)
	for _, name := range []string{"same", "changed", "deleted", "replaced"} {
		d.ok(putVersion(newSecret(name), "v1", start))
	}
	backup := d.Snapshot()
	changed := d.secret(region, "changed")
	changed.Description, changed.Deleted, changed.DeletionDate = "later", start, start+7*day
	d.ok(putVersion(changed, "v2", start+1))
	d.ok(fsm.DestroySecret{Secret: secretRef(region, "deleted")})
	d.ok(fsm.DestroySecret{Secret: secretRef(region, "replaced")})
	other := newSecret("replaced")
	other.Suffix = "Second"
	d.ok(putVersion(other, "v1", start))
	d.ok(putVersion(newSecret("new"), "v1", start))
	d.ok(secretRead("same", "v1", start))
	return d, backup
}

func TestRestoreOfSecrets(t *testing.T) {
	t.Parallel()
	d, backup := changedSecrets(t)
	wantEqual(t, "changes", d.rollBack(backup, false), []string{
		"removed secret new-AbCd12", "removed secret replaced-Second", "removed secret version v2 changed-AbCd12",
		"reverted secret changed-AbCd12", "revived secret deleted-AbCd12", "revived secret replaced-AbCd12",
	})
	wantEqual(t, "bytes", d.View().StoredBytes(), backup.View().StoredBytes())
}

func TestKeepNewerSecrets(t *testing.T) {
	t.Parallel()
	d, backup := changedSecrets(t)
	wantEqual(t, "changes", d.rollBack(backup, true), []string{
		"kept secret new-AbCd12", "kept secret replaced-Second", "kept secret version v2 changed-AbCd12",
		"reverted secret changed-AbCd12", "revived secret deleted-AbCd12", "superseded secret replaced-AbCd12",
	})
	s := d.secret(region, "changed")
	if s.Holder(fsm.StageCurrent) != "v2" || s.Holder(fsm.StagePrevious) != "v1" || s.Description != "" || s.Deleted != 0 {
		t.Errorf("got %+v", s)
	}
}

// A rotation that ran after the backup is not repeated, and one that was configured since is removed.
func TestKeepNewerRotations(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	scheduled := newSecret("scheduled")
	scheduled.Rotation = &fsm.SecretRotation{Enabled: true, FunctionARN: "function", AfterDays: 1, Start: start + day}
	d.ok(putVersion(scheduled, "v1", start))
	d.ok(putVersion(newSecret("manual"), "v1", start))
	backup := d.Snapshot()
	later := &fsm.SecretRotation{Enabled: true, FunctionARN: "function", AfterDays: 1, Last: start + day, Start: start + 2*day}
	for _, name := range []string{"scheduled", "manual"} {
		s := d.secret(region, name)
		s.Rotation = later
		d.ok(putVersion(s, "v2", start+day))
	}
	d.rollBack(backup, true)
	wantEqual(t, "the same settings", d.secret(region, "scheduled").Rotation, later)
	wantEqual(t, "other settings", d.secret(region, "manual").Rotation, nil)
}

func changedParameters(t *testing.T) (*driver, *fsm.Snapshot) {
	d := started(t, nil)
	for _, path := range []string{"same", "changed", "deleted", "replaced"} {
		d.ok(putParameter(path, 1))
	}
	d.ok(labelParameter("changed", 1, "live", "stable"))
	backup := d.Snapshot()
	d.ok(putParameter("changed", 2))
	d.ok(labelParameter("changed", 2, "live"))
	d.ok(fsm.UnlabelParameter(labelParameter("changed", 1, "stable")))
	d.ok(shareParameter("changed", policy1))
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("deleted"), parameterID("replaced")}})
	d.ok(putExpiring("replaced", 1, start+day))
	d.ok(putParameter("new", 1))
	d.ok(setDefaultTier("Advanced"))
	return d, backup
}

const removedTier = "removed service setting /ssm/parameter-store/default-parameter-tier"

func TestRestoreOfParameters(t *testing.T) {
	t.Parallel()
	d, backup := changedParameters(t)
	wantEqual(t, "changes", d.rollBack(backup, false), []string{
		"removed parameter new", "removed parameter version 1 replaced", "removed parameter version 2 changed", removedTier,
		"reverted parameter changed", "reverted parameter replaced", "revived parameter deleted", "revived parameter version 1 replaced",
	})
}

func TestKeepNewerParameters(t *testing.T) {
	t.Parallel()
	d, backup := changedParameters(t)
	wantEqual(t, "changes", d.rollBack(backup, true), []string{
		"kept parameter new", "kept parameter replaced", "kept parameter version 2 changed", removedTier,
		"reverted parameter changed", "revived parameter deleted", "superseded parameter replaced",
	})
	p := d.parameter("changed")
	wantEqual(t, "labels", [][]string{p.LabelsOf(1), p.LabelsOf(2)}, [][]string{{"stable"}, {"live"}})
	if p.Latest != 2 || p.Share.ID != "" || !d.parameter("replaced").Advanced {
		t.Errorf("got %+v and %+v", p, d.parameter("replaced"))
	}
}

// A value that is written after the preview is kept, even above the restored quota, or stops the restore.
func TestValuesWrittenDuringRestore(t *testing.T) {
	t.Parallel()
	for _, keepNewer := range []bool{false, true} {
		d := started(t, nil)
		d.ok(putParameter("a", 1))
		d.ok(putVersion(newSecret("a"), "v1", start))
		d.ok(fsm.SetConfig{BytesPerAccount: new(uint64(1))})
		backup := d.Snapshot()
		d.ok(fsm.SetConfig{BytesPerAccount: new(uint64(1 << 20))})
		restore, _ := d.preview(backup, keepNewer)
		d.ok(putParameter("a", 2))
		d.ok(putParameter("b", 1))
		d.ok(putVersion(d.secret(region, "a"), "v2", start))
		if !keepNewer {
			d.refused(restore, awstypes.CodeConflict, fsm.ErrValueWritten.Message)
			continue
		}
		before := d.Snapshot()
		d.ok(restore)
		wantEqual(t, "values", storedValues(d.Snapshot()), storedValues(before))
		wantEqual(t, "bytes", d.View().StoredBytes(), before.View().StoredBytes())
		if r := d.do(putParameter("c", 1)); r.Err == nil {
			t.Error("the restored quota does not apply")
		}
	}
}

func storedValues(state *fsm.Snapshot) (out []string) {
	for s := range state.EachSecret() {
		for _, v := range state.View().SecretVersions(s) {
			out = append(out, s.ARN()+" "+string(v.Ciphertext))
		}
	}
	for v := range state.EachParameterVersion() {
		out = append(out, v.String()+" "+string(v.Value))
	}
	slices.Sort(out)
	return out
}

// Whatever the two histories, --keep-newer leaves a consistent state, and loses no value unannounced.
func TestKeepNewerOfRandomValues(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for seed := range uint64(10) {
		d, rng := started(t, nil), rand.New(rand.NewPCG(seed, 0))
		history := []*fsm.Snapshot{d.Snapshot()}
		for step := range 300 {
			d.do(d.valueArgs(rng, step))
			history = append(history, d.Snapshot())
			if step%15 != 14 {
				continue
			}
			before, keepNewer := storedValues(d.Snapshot()), rng.IntN(4) > 0
			changes := d.rollBack(history[rng.IntN(len(history))], keepNewer)
			after := storedValues(d.Snapshot())
			lost := slices.DeleteFunc(before, func(v string) bool { return slices.Contains(after, v) })
			announced := slices.ContainsFunc(changes, func(c string) bool { return strings.HasPrefix(c, "removed") })
			if len(lost) > 0 != announced || keepNewer && announced {
				t.Fatalf("seed %d, step %d: lost %q with the changes %q", seed, step, lost, changes)
			}
			if err := d.CheckValues(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			reloaded := restore(t, persist(t, d.Machine))
			wantEqual(t, "indexes", d.DumpIndexes(), reloaded.DumpIndexes())
			wantEqual(t, "bytes", d.View().StoredBytes(), reloaded.View().StoredBytes())
		}
	}
}

// valueArgs generates a command on one secret name in three Regions, or on one parameter.
func (d *driver) valueArgs(rng *rand.Rand, step int) fsm.Args {
	if rng.IntN(3) == 0 {
		return d.nextParameterArgs(rng, step)
	}
	here, there, id := mrkRegions[rng.IntN(3)], mrkRegions[rng.IntN(3)], fmt.Sprint("v", step)
	found, ok := d.View().Secret(account, here, "a")
	if !ok {
		c := fullSecret("a")
		c.Secret.Region, c.Secret.Suffix, c.Secret.Replicas, c.Keys = here, fmt.Sprintf("%06d", step), nil, nil
		return c
	}
	s := *found
	switch choice := rng.IntN(6); {
	case s.Primary != "":
		return fsm.PromoteSecret{Secret: s.Ref()}
	case choice == 0:
		return fsm.DestroySecret{Secret: s.Ref()}
	case choice == 1:
		s.Replicas, s.PolicyHash, s.PolicySize = nil, [32]byte{}, 0
		return fsm.SetSecret{Secret: s}
	case choice < 5 && here != there && s.Replica(there) == nil:
		s.Replicas, s.Stages = append(slices.Clone(s.Replicas), fsm.SecretReplica{Region: there, Linked: true}), nil
	}
	return putVersion(s, id, start+int64(step))
}

func (d *driver) nextParameterArgs(rng *rand.Rand, step int) fsm.Args {
	var latest int64
	if p, ok := d.View().Parameter(parameterID("a")); ok {
		latest = p.Latest
	}
	put := putParameter("a", latest+1)
	put.Version.Value = fmt.Append(nil, step)
	return []fsm.Args{
		put, put, put, labelParameter("a", max(latest, 1), "live"), shareParameter("a", fmt.Sprint(rng.IntN(2))),
		fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("a")}},
	}[rng.IntN(6)]
}

func TestUnbackedValues(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	var counter fsm.UnbackedCounter
	d.ok(putParameter("a", 1))
	mark := fsm.BackupMark{Made: start, Index: d.Index()}
	for _, step := range []struct {
		args fsm.Args
		want int
	}{
		{labelParameter("a", 1, "live"), 0},
		{putParameter("a", 2), 1},
		{fullSecret("a"), 3}, // it has a replica
		{secretRead("a", "v1", start), 3},
		{fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("a")}}, 2},
	} {
		d.ok(step.args)
		wantEqual(t, fmt.Sprintf("after %T", step.args), counter.CountValues(d.Snapshot(), mark), step.want)
	}
	wantEqual(t, "after a snapshot", counter.CountValues(restore(t, persist(t, d.Machine)).Snapshot(), mark), 2)
}

func TestRestoreRevivesNoConsoleLink(t *testing.T) {
	t.Parallel()
	for _, keepNewer := range []bool{false, true} {
		d := started(t, nil)
		d.ok(createLink(1, account, d.time+linkLife))
		backup := d.Snapshot()
		d.ok(useLink(1))
		d.rollBack(backup, keepNewer)
		wantEqual(t, "links", d.TableSizes()["consoleLinks"], 0)
	}
}

// Members that run 77fcd5c cannot decode values, so the others must refuse them too.
func TestValuesAreNotStagedBelowVersion7(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(putParameter("a", 1))
	for records := range d.Snapshot().Parts() {
		d.refused(fsm.StageState{Restore: restoreID, Records: records}, awstypes.CodeConflict, "A part of the backup cannot be read.")
	}
}

func TestKeepNewerListsOmittedVersions(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	empty := d.Snapshot()
	d.ok(putParameter("a", 1))
	d.ok(putVersion(newSecret("a"), "good", start))
	backup := d.Snapshot()
	d.rollBack(empty, false)
	d.ok(putParameter("a", 1))
	d.ok(putVersion(newSecret("a"), "other", start))
	for i := range int64(100) {
		d.ok(putParameter("a", i+2))
		d.ok(putVersion(d.secret(region, "a"), fmt.Sprint("v", i), start+i))
	}
	omitted := slices.DeleteFunc(d.rollBack(backup, true), func(c string) bool { return !strings.HasPrefix(c, "superseded") })
	wantEqual(t, "omitted", omitted, []string{"superseded parameter version 1 a", "superseded secret version good a-AbCd12"})
	version := fsm.Change{Fate: fsm.FateSuperseded, Kind: "parameter version", Name: "1", Of: "a"}
	wantEqual(t, "digest", fsm.DigestChanges([]fsm.Change{version}), fsm.DigestChanges(nil))
}
