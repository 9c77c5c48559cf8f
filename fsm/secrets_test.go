package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const replicaRegion = "eu-west-1"

func newSecret(name string) fsm.Secret {
	return fsm.Secret{Account: account, Region: region, Name: name, Suffix: "AbCd12", Created: start, Changed: start}
}

func wrappedKeys(key int) []fsm.WrappedKey {
	return []fsm.WrappedKey{{KeyARN: keyARN(key), Blob: []byte("wrapped data key")}}
}

// putVersion returns the command that makes a new version the current one, also in the replicas.
func putVersion(s fsm.Secret, id string, created int64) fsm.SetSecret {
	s.MoveStage(fsm.StageCurrent, id)
	version := &fsm.SecretVersion{ID: id, Created: created, Ciphertext: []byte("ciphertext " + id), Keys: wrappedKeys(1)}
	c := fsm.SetSecret{Secret: s, Version: version, VersionID: id}
	for _, r := range s.Replicas {
		c.Keys = append(c.Keys, fsm.VersionKeys{Region: r.Region, VersionID: id, Keys: wrappedKeys(2)})
	}
	return c
}

// fullSecret creates a secret with a version, a replica and a policy.
func fullSecret(name string) fsm.SetSecret {
	const policy = `{"Statement":"of a secret"}`
	s := newSecret(name)
	s.Description, s.KeyID, s.Token = "described", "alias/app", "v1"
	s.Tags, s.Tagged = []fsm.Tag{{Key: "team", Value: "payments"}}, true
	s.PolicyHash, s.PolicySize = sha256.Sum256([]byte(policy)), len(policy)
	s.Replicas = []fsm.SecretReplica{{Region: replicaRegion, KeyID: "alias/replica", Linked: true}}
	s.Rotation = &fsm.SecretRotation{
		FunctionARN: "function", AfterDays: 30, Duration: "3h", Last: start,
		Enabled: true, Schedule: "rate(1 day)", Next: start + 1, Start: start + 2, Lease: start + 3,
		VersionID: "pending", Active: true, Test: true, Failures: 1, Failure: "reason", Caller: []byte{1},
	}
	c := putVersion(s, "v1", start)
	c.Policy = policy
	return c
}

func secretRef(region, name string) fsm.SecretRef {
	return fsm.SecretRef{Account: account, Region: region, Name: name, Suffix: "AbCd12"}
}

func secretRead(name, id string, at int64) fsm.RecordSecretReads {
	return fsm.RecordSecretReads{Entries: []fsm.SecretRead{{Secret: secretRef(region, name), VersionID: id, Day: at - at%day}}}
}

var secretGoldens = []fsm.Args{
	fullSecret("app/db"),
	writtenBy(ada, fullSecret("app/db")),
	restoreWithAuthor(),
	fsm.DestroySecret{Secret: secretRef(region, "app/db"), DeletionDate: start + 7*day},
	fsm.CollectSecretVersions{Secret: secretRef(region, "app/db")},
	fsm.PromoteSecret{Secret: secretRef(replicaRegion, "app/db")},
	fsm.PromoteSecretWithOrigin{Secret: secretRef(replicaRegion, "app/db")},
	secretRead("app/db", "v1", start),
}

// addSecrets adds records to all tables of secrets.
func (d *driver) addSecrets() {
	d.ok(fullSecret("app/db"))
	d.ok(secretRead("app/db", "v1", start))
}

func (d *driver) secret(region, name string) fsm.Secret {
	d.t.Helper()
	s, ok := d.View().Secret(account, region, name)
	if !ok {
		d.t.Fatalf("there is no secret %s in %s", name, region)
	}
	return *s
}

func (d *driver) versionIDs(region, name string) (ids []string) {
	s := d.secret(region, name)
	for _, v := range d.View().SecretVersions(&s) {
		ids = append(ids, v.ID)
	}
	return ids
}

func (d *driver) conflicts(why string, args fsm.Args) {
	d.t.Helper()
	if r := d.do(args); !r.Conflict {
		d.t.Errorf("%s: got %+v, want a conflict", why, r)
	}
}

// secretArgs generates commands over a few secrets and their replicas.
func (g *generator) secretArgs(m *fsm.Machine) fsm.Args {
	name, id := fmt.Sprint("secret", g.rng.IntN(3)), fmt.Sprint("v", g.rng.IntN(30))
	found, ok := m.View().Secret(account, region, name)
	if !ok {
		return fullSecret(name)
	}
	s := *found
	switch g.rng.IntN(8) {
	case 0:
		return fsm.DestroySecret{Secret: secretRef([]string{region, replicaRegion}[g.rng.IntN(2)], name)}
	case 1:
		if name == "secret1" && m.View().ClusterVersion() >= fsm.VersionValueRestores {
			return fsm.PromoteSecretWithOrigin{Secret: secretRef(replicaRegion, name)}
		}
		return fsm.PromoteSecret{Secret: secretRef(replicaRegion, name)}
	case 2:
		return secretRead(name, s.Holder(fsm.StageCurrent), g.time)
	case 3:
		s.Replicas = nil
	case 4:
		s.Replicas = []fsm.SecretReplica{{Region: replicaRegion, Linked: true}}
		s.Stages = nil
	}
	return putVersion(s, id, g.time)
}

func TestSecretSnapshot(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addSecrets()
	restored := restore(t, persist(t, d.Machine))
	equal(t, restored, d.Machine)
	if diff := cmp.Diff(restored.DumpIndexes(), d.DumpIndexes()); diff != "" {
		t.Errorf("ordered indexes: -got+want:\n%s", diff)
	}
}

func TestSetSecretConflicts(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addSecrets()
	stale := d.secret(region, "app/db")
	d.ok(putVersion(stale, "v2", start))
	current := d.secret(region, "app/db")
	dangling := current
	dangling.MoveStage("blue", "v9")
	uncopied := putVersion(current, "v3", start)
	uncopied.Keys = nil

	d.conflicts("a name that is taken", fullSecret("app/db"))
	d.conflicts("a stale record", putVersion(stale, "v3", start))
	d.conflicts("a version that exists", putVersion(current, "v1", start))
	d.conflicts("a label without a version", fsm.SetSecret{Secret: dangling})
	d.conflicts("a replica that lacks the version", uncopied)
	d.conflicts("destroying a primary", fsm.DestroySecret{Secret: current.Ref()})
	d.conflicts("destroying a replica", fsm.DestroySecret{Secret: secretRef(replicaRegion, "app/db")})

	current.MoveStage(fsm.StagePending, "v9")
	d.ok(fsm.SetSecret{Secret: current})
}

func TestDestroySecretLeavesNothing(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	want, indexes := d.TableSizes(), d.DumpIndexes()
	d.addSecrets()
	d.refused(fsm.SetConfig{Regions: new(fsm.NewRegions([]string{region}))}, awstypes.CodeConflict,
		"There are secrets in the Region eu-west-1, which is not among those named. Nothing was changed.")

	s := d.secret(region, "app/db")
	s.Replicas, s.Deleted, s.DeletionDate = nil, start, start+7*day
	if index := d.ok(fsm.SetSecret{Secret: s}); d.View().Erasure().ModIndex != index {
		t.Error("the replica's value is not erased")
	}
	destroy := fsm.DestroySecret{Secret: s.Ref(), DeletionDate: s.DeletionDate}
	d.atTime(s.DeletionDate+hour-1).conflicts("an early deletion", destroy)
	if index := d.atTime(s.DeletionDate + hour).ok(destroy); d.View().Erasure().ModIndex != index {
		t.Error("the value is not erased")
	}
	want["erasures"] = 1
	if diff := cmp.Diff(d.TableSizes(), want) + cmp.Diff(d.DumpIndexes(), indexes); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}
}

func TestCollectSecretVersions(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	first := fullSecret("app/db")
	first.Secret.MoveStage("pinned", "v1")
	d.ok(first)
	for i := 2; i <= fsm.MaxSecretVersions; i++ {
		d.ok(putVersion(d.secret(region, "app/db"), fmt.Sprint("v", i), start+int64(i)))
	}
	d.refused(putVersion(d.secret(region, "app/db"), "more", start), awstypes.CodeLimitExceeded,
		"You exceeded the maximum number of versions of a secret: 150.")
	if due := d.View().DueSecretCollections(start+2*day, 9); len(due) != 1 || due[0].At != start+day+2 {
		t.Errorf("due: %+v, want the primary when its second version is a day old", due)
	}
	for _, step := range []struct {
		at     int64
		left   int
		second string
	}{{start + day + 1, 150, "v2"}, {start + day + 4, 147, "v5"}, {start + 2*day, 100, "v52"}} {
		d.atTime(step.at).ok(fsm.CollectSecretVersions{Secret: secretRef(region, "app/db")})
		ids := d.versionIDs(region, "app/db")
		if len(ids) != step.left || ids[0] != "v1" || ids[1] != step.second {
			t.Errorf("at %d: %d versions from %v on, want %+v", step.at-start, len(ids), ids[:2], step)
		}
		if !slices.Equal(d.versionIDs(replicaRegion, "app/db"), ids) {
			t.Errorf("at %d: the replica has other versions", step.at-start)
		}
	}
	if due := d.View().DueSecretCollections(start+9*day, 9); len(due) != 0 || d.View().Erasure() == nil {
		t.Errorf("due: %+v, erasure: %v; want only an erasure", due, d.View().Erasure())
	}
}
