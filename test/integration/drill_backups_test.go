//go:build drill

package integration_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/wire/admin"
)

// restartWith restarts every member with further settings.
func (f *deployment) restartWith(env ...string) {
	for _, m := range f.members {
		m.stop()
		m.env = append(m.env, env...)
		startAll(m)
	}
}

// awaitNothingUnbacked waits until every member shows "In no backup: 0".
func (f *deployment) awaitNothingUnbacked() {
	f.t.Helper()
	f.checkDigests()
	supervise("everything to be in a backup", func(m *member) bool {
		var s admin.GetStatusResponse
		return m.askSocket("/v1/status", &s) && s.Unbacked != nil && *s.Unbacked == admin.KeyCount{}
	}, f.alive()...)
}

// rehearse starts a rehearsal from a location, with the settings of the deployment's members.
func (f *deployment) rehearse(location string) *deployment {
	f.t.Helper()
	c := newDeployment(f.t)
	m := c.newMember()
	m.env = f.members[0].env
	c.readInit(m.run("init", "--json", "--rehearsal", "--from-backup", location, "--recovery-identity", f.identity()))
	made := c.root
	c.root = f.root
	c.root.NodeID, c.root.APICAFile = made.NodeID, made.APICAFile
	startAll(m)
	return c
}

func TestDrillBackupsDeletedAndIdentityLost(t *testing.T) {
	t.Parallel()
	f, dir := startDrill(t), t.TempDir()
	ledger := f.leader().write(2)
	f.restartWith("KMSD_BACKUP_DIR="+dir, "KMSD_BACKUP_WITHIN=1m")
	f.awaitNothingUnbacked()
	files, err := filepath.Glob(filepath.Join(dir, "*.backup"))
	must(t, "listing the backups", files, err)
	for _, file := range files {
		must(t, "deleting a backup", 0, os.RemoveAll(file))
	}
	f.awaitBackupOf(dir, ledger)

	var rotated struct{ RecoveryIdentity string }
	f.json(f.leader().admin("rotate-recovery", "--keep-root", "--json"), &rotated)
	f.root.RecoveryIdentity = rotated.RecoveryIdentity
	f.restartWith()
	f.awaitNothingUnbacked()
	f.crashAll()
	f.rehearse(dir).wantLedger(ledger)
	startAll(f.members...)
	f.wantRecovered(ledger)
}

func TestDrillBackupsUnderOwnKey(t *testing.T) {
	t.Parallel()
	const location = "s3://" + bucket.Name + "/kmsd"
	store := bucket.Serve(t)
	f := startDrill(t)
	ledger := f.leader().write(2)
	store.Encrypt(ledger[0].key, false)
	f.restartWith(append(store.Env(), "KMSD_BACKUP_DIR="+location, "KMSD_BACKUP_WITHIN=1m")...)
	f.followers(f.leader())[0].wantReported("cannot be restored while this cluster is off")
	store.Encrypt("", false)
	f.awaitNothingUnbacked()

	f.crashAll()
	writes := func() int {
		return store.Asked("PutObject") + store.Asked("CreateMultipartUpload") + store.Asked("DeleteObject")
	}
	before := writes()
	rehearsal := f.rehearse(location)
	rehearsal.restartWith("KMSD_AUDIT_BUCKET=s3://" + bucket.Name + "/audit")
	rehearsal.wantLedger(ledger)
	rehearsal.members[0].wantReported("this cluster is a rehearsal")
	rehearsal.members[0].stop()
	if after := writes(); after != before {
		t.Errorf("the rehearsal sent %d writes to the original's bucket", after-before)
	}
	startAll(f.members...)
	f.wantRecovered(ledger)
}
