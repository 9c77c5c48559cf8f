package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const ada = "<ada@example.com> as team-pay"

func writtenBy(author string, c fsm.SetSecret) fsm.SetSecret {
	c.Version.Author = author
	return c
}

// restoreWithAuthor returns the only step that restores a secret.
func restoreWithAuthor() fsm.RestoreValue {
	c := writtenBy(ada, putVersion(newSecret("db"), "v1", start))
	c.Version.Account, c.Version.Region, c.Version.Name, c.Version.Seq = account, region, "db", 1
	return fsm.RestoreValue{Kept: fsm.WithHistory([]fsm.KeptValue{{Secret: &c.Secret, SecretVersion: c.Version}})[0]}
}

func (d *driver) wantAuthors(what, region string, want ...string) {
	d.t.Helper()
	var got []string
	for _, v := range d.View().SecretVersions(new(d.secret(region, "db"))) {
		got = append(got, v.Author)
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("%s: got the authors %q, want %q", what, got, want)
	}
}

func TestAuthorsOutlastMovesAndRestores(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionSecretAuthors})
	d.ok(writtenBy(ada, fullSecret("db")))
	backup := d.Snapshot()
	d.ok(writtenBy("bob", putVersion(d.secret(region, "db"), "v2", start)))
	steps := d.View().KeptSecret(new(d.secret(region, "db")))

	d.ok(fsm.MoveValues{Account: account, Region: region, SecretVersions: []fsm.MovedDataKey{{Name: "db", ID: "v1", Keys: wrappedKeys(3)}}})
	d.wantAuthors("after a move", region, ada, "bob")
	d.ok(fsm.PromoteSecretWithOrigin{Secret: secretRef(replicaRegion, "db")})
	d.wantAuthors("in a promoted replica", replicaRegion, ada, "bob")
	equal(t, restore(t, persist(t, d.Machine)), d.Machine)
	d.rollBack(backup, true)
	d.wantAuthors("after a restore that keeps newer values", region, ada, "bob")
	d.rollBack(backup, false)
	d.wantAuthors("after a restore", region, ada)
	d.restoreSteps(steps[0])
	d.wantAuthors("after the restore of a version", region, ada, "bob")
}

func TestBackupWithAuthorsIsNotStagedBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	d, source := started(t, nil), started(t, nil)
	source.ok(writtenBy(ada, fullSecret("db")))
	part := fsm.StageState{Restore: restoreID, Records: slices.Collect(source.Snapshot().Parts())[0]}
	d.ok(fsm.VersionBump{Version: fsm.VersionSecretAuthors - 1})
	d.refused(part, awstypes.CodeConflict, "A part of the backup cannot be read.")
	d.ok(fsm.VersionBump{Version: fsm.VersionSecretAuthors})
	d.ok(part)
}

func TestAuthorsAreLimitedAndCounted(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("a", fsm.MaxAuthor)
	if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, writtenBy(longest+"a", fullSecret("db"))); err == nil {
		t.Error("an author that is too long was accepted")
	}
	stored := func(author string) int {
		d := started(t, nil)
		d.ok(writtenBy(author, fullSecret("db")))
		return int(d.View().StoredBytes())
	}
	if got := stored(longest) - stored(""); got != 2*fsm.MaxAuthor {
		t.Errorf("the author counts as %d bytes in the primary and its replica", got)
	}
}
