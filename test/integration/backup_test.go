package integration_test

import (
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A verified backup is what "kmsd backup verify --json" prints.
type verified struct {
	ClusterID, StateDigest string
	Index                  uint64
	Keys, Materials        int
}

// backup has a member write a backup, and verifies it.
func (f *deployment) backup(m *member, name string) (path string, v verified) {
	f.t.Helper()
	path = filepath.Join(f.dir, name)
	f.ok(m.local("backup", "-o", path))
	f.json(runCommand(f.t, nil, "backup", "verify", "--json", path, "--recovery-identity", f.identity()), &v)
	if v.ClusterID != f.root.ClusterID {
		f.t.Errorf("the backup is of the cluster %s, want %s", v.ClusterID, f.root.ClusterID)
	}
	return path, v
}

// identity returns a file with the recovery identity.
func (f *deployment) identity() string {
	path := filepath.Join(f.dir, "recovery.txt")
	must(f.t, "writing the recovery identity", 0, os.WriteFile(path, []byte(f.root.RecoveryIdentity+"\r\n"), 0o600))
	return path
}

// restored creates the deployment's first node from a backup of another deployment.
func (f *deployment) restored(of *deployment, path string) {
	f.t.Helper()
	first := f.newMember()
	r := first.run("init", "--json", "--from-backup", path, "--recovery-identity", of.identity())
	f.readInit(r)
	made := f.root
	f.root = of.root // the credentials
	f.root.NodeID, f.root.APICAFile = made.NodeID, made.APICAFile
	first.launch()
	first.awaitReady()
}

// TestBackupBecomesCluster creates a new cluster from a backup that a follower wrote under load.
// All earlier acknowledged writes are present, and neither cluster accepts the other's members.
func TestBackupBecomesCluster(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	old := startThree(t, false)
	tr := old.startTraffic()
	follower := old.followers(old.leader())[0]
	if _, v := old.backup(follower, "busy"); v.Keys == 0 || v.Materials < v.Keys {
		t.Errorf("under traffic: %+v", v)
	}
	tr.awaitMore(20)
	tr.end()
	var path string
	for i := 0; path == "" && i < 50; i++ { // the cluster also makes background writes
		s := follower.status()
		name, v := old.backup(follower, "calm"+string(rune('A'+i)))
		if s.DigestIndex != v.Index {
			continue
		}
		if path = name; s.StateDigest != v.StateDigest {
			t.Errorf("the backup's state has the digest %s, the node's %s", v.StateDigest, s.StateDigest)
		}
	}

	rebuilt := newDeployment(t)
	rebuilt.region = old.region
	rebuilt.restored(old, path)
	rebuilt.joinTwo()
	tr.f = rebuilt
	for _, m := range rebuilt.members {
		tr.checkMember(m)
	}

	waits := func() bool {
		var s struct{ Suspended *json.RawMessage }
		rebuilt.members[0].mustAsk("/v1/status", &s)
		return s.Suspended != nil
	}
	if !waits() {
		t.Error("nothing waits after the restore")
	}
	rebuilt.ok(rebuilt.members[0].local("resume", "--yes"))
	if waits() {
		t.Error("something waits after kmsd resume")
	}

	oldMember, newMember := old.members[2], rebuilt.members[2]
	oldMember.crash()
	newMember.crash()
	rebuilt.members[0].refuses("a member of the old cluster", old.steal(oldMember).PeerCredentials())
	old.members[0].refuses("a member of the new cluster", rebuilt.steal(newMember).PeerCredentials())
}

// TestRestoreRefusals checks that init creates nothing when given an invalid backup or the wrong
// identity.
func TestRestoreRefusals(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	path, _ := f.backup(f.members[0], "backup")
	whole, err := os.ReadFile(path)
	must(t, "reading the backup", whole, err)
	damaged := slices.Clone(whole)
	damaged[len(damaged)/2] ^= 1
	bad := filepath.Join(f.dir, "damaged")
	must(t, "writing a damaged backup", 0, os.WriteFile(bad, damaged, 0o600))
	other := startOne(t)
	for name, args := range map[string][]string{
		"a damaged backup":           {bad, "--recovery-identity", f.identity()},
		"another cluster's":          {path, "--recovery-identity", other.identity()},
		"no identity":                {path, "--recovery-identity", path},
		"no backup":                  {f.identity(), "--recovery-identity", f.identity()},
		"a backup that is not there": {path + "x", "--recovery-identity", f.identity()},
	} {
		m := newDeployment(t).newMember()
		if r := m.run(append([]string{"init", "--from-backup"}, args...)...); r.code == 0 || r.stderr == "" {
			t.Errorf("%s: code %d, %s", name, r.code, r.stderr)
		}
		if entries, _ := os.ReadDir(m.data); len(entries) > 0 {
			t.Errorf("%s left %v", name, entries)
		}
		if _, err := os.Stat(m.seal); err == nil {
			t.Errorf("%s left the key of a seal", name)
		}
	}
}

// oldBackups returns three expired backups by name. They are empty, but have the right checksum.
func oldBackups(prefix string) map[string][]byte {
	sum := sha256.Sum256(nil)
	return map[string][]byte{
		prefix + "20200101T000000Z.backup": sum[:], prefix + "20200102T000000Z.backup": sum[:], prefix + "20200102T120000Z.backup": sum[:],
	}
}

// TestAutomaticBackups has the leader write scheduled backups to a directory. It removes only
// its own old backups.
func TestAutomaticBackups(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	dir := filepath.Join(f.dir, "backups")
	must(t, "making the directory", 0, os.Mkdir(dir, 0o700))
	f.readInit(m.run("init", "--json"))
	own := "kmsd-" + f.root.ClusterID[:8] + "-"
	writeOld := func(dir string) {
		for name, content := range oldBackups(own) {
			must(t, "writing a file", 0, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	writeOld(dir)
	for _, name := range []string{"kmsd-00000000-20200101T000000Z.backup", own + "20200101.backup", "notes.txt"} {
		must(t, "writing a file", 0, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	m.env = []string{"KMSD_BACKUP_DIR=" + dir}
	m.launch()
	m.awaitReady()
	list := func() []string {
		found, err := filepath.Glob(filepath.Join(dir, own+"*Z*.backup"))
		must(t, "listing the directory", found, err)
		return slices.DeleteFunc(found, func(file string) bool { return strings.Contains(file, "-extra-") })
	}
	poll(t, pollInterval, "a backup that takes the oldest one's place", func() bool {
		found := list()
		return len(found) == 3 && !strings.Contains(strings.Join(found, " "), "20200101T")
	})
	made := slices.DeleteFunc(list(), func(file string) bool { return strings.Contains(file, "20200102T") })
	var v verified
	f.json(runCommand(t, nil, "backup", "verify", "--json", made[0], "--recovery-identity", f.identity()), &v)
	if entries, _ := os.ReadDir(dir); len(entries) != 6 {
		t.Errorf("the directory holds %v", entries)
	}
	poll(t, pollInterval, "the cluster to know of it", func() bool {
		var s struct{ LastBackup string }
		return m.askSocket("/v1/status", &s) && s.LastBackup != ""
	})

	// A follower removes the oldest backup that it wrote earlier, since the cluster has a newer one.
	other := f.newMember()
	theirs := filepath.Join(other.dir, "backups")
	must(t, "making the directory", 0, os.Mkdir(theirs, 0o700))
	writeOld(theirs)
	other.env = []string{"KMSD_BACKUP_DIR=" + theirs}
	f.ok(other.run("join", "--token", f.token("--uses", "1"), m.cluster))
	other.launch()
	other.awaitReady()
	poll(t, pollInterval, "the old one to go", func() bool { entries, err := os.ReadDir(theirs); return err == nil && len(entries) == 2 })

	// The leader learns of a backup that the other node has written.
	var before, after struct{ LastBackup time.Time }
	m.mustAsk("/v1/status", &before)
	f.backup(other, "fetched")
	poll(t, pollInterval, "the leader to know of it", func() bool {
		return m.askSocket("/v1/status", &after) && after.LastBackup.After(before.LastBackup)
	})

	// Destroyed secrets remain in the backup for a month and an hour.
	f.ok(m.local("root-credential", "reset", "--yes"))
	var s struct {
		DestroyedSecretsInBackups struct{ Until time.Time }
	}
	poll(t, pollInterval, "the other node to know of it", func() bool {
		return other.askSocket("/v1/status", &s) && !s.DestroyedSecretsInBackups.Until.IsZero()
	})
	if left := time.Until(s.DestroyedSecretsInBackups.Until).Hours() / 24; left < 29.9 || left > 30.1 {
		t.Errorf("it ends in %.1f days", left)
	}
}

// TestBackupsInStore has the leader write backups to a store that refuses them at first. The
// operator is warned, and no backup counts until the store has it.
func TestBackupsInStore(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	store := bucket.Serve(t)
	f := newDeployment(t)
	m := f.newMember()
	f.readInit(m.run("init", "--json"))
	own := "kmsd/kmsd-" + f.root.ClusterID[:8] + "-"
	unrelated := []string{"kmsd-00000000-20200101T000000Z.backup", own + "20200101.backup", own + "20200101T000000.5Z.backup", "kmsd/notes.txt"}
	for _, key := range unrelated {
		store.Put(key, nil)
	}
	for key, content := range oldBackups(own) {
		store.Put(key, content)
	}
	begun := own + time.Now().UTC().Format("20060102T150405Z") + ".backup" // by another node, maybe
	for _, key := range []string{own + "20200103T000000Z.backup", "kmsd/notes.txt", begun} {
		store.Begin(key)
	}
	m.env = append(store.Env(), "KMSD_BACKUP_DIR=s3://"+bucket.Name+"/kmsd", "AWS_MAX_ATTEMPTS=1")
	check := func(want int, says string) {
		t.Helper()
		if r := m.run("config", "check"); r.code != want || !strings.Contains(r.stderr, says) || !strings.Contains(r.stdout, "s3://") {
			t.Errorf("config check exited with %d and says %s", r.code, r.stderr)
		}
	}
	check(0, "")
	for _, operation := range []string{"CreateMultipartUpload", "PutObject"} {
		store.Break(operation, bucket.Refused)
	}
	check(1, "AccessDenied")

	var s struct {
		LastBackup string
		Warnings   []string
	}
	m.launch()
	m.awaitReady()
	poll(t, pollInterval, "a warning", func() bool {
		return m.askSocket("/v1/status", &s) && strings.Contains(strings.Join(s.Warnings, "\n"), "AccessDenied")
	})
	if s.LastBackup != "" || len(store.Keys()) != len(unrelated)+3 {
		t.Errorf("the last backup was made %s, and the store has %q", s.LastBackup, store.Keys())
	}
	must(t, "stopping the node", 0, m.Stop())

	for _, operation := range []string{"CreateMultipartUpload", "PutObject"} {
		store.Break(operation, bucket.None)
	}
	store.Break("GetObject", bucket.Refused) // nodes need no read access
	m.launch()
	m.awaitReady()
	poll(t, pollInterval, "the cluster to know of a backup", func() bool { return m.askSocket("/v1/status", &s) && s.LastBackup != "" })
	poll(t, pollInterval, "the oldest one to go", func() bool {
		return len(store.Keys()) == len(unrelated)+3 && !slices.Contains(store.Keys(), own+"20200101T000000Z.backup")
	})
	for _, key := range store.Keys() {
		if slices.Contains(unrelated, key) || strings.Contains(key, "20200102T") {
			continue
		}
		path := filepath.Join(f.dir, "stored")
		must(t, "writing the backup", 0, os.WriteFile(path, store.Object(key), 0o600))
		var v verified
		f.json(runCommand(t, nil, "backup", "verify", "--json", path, "--recovery-identity", f.identity()), &v)
	}
	if left := store.Unfinished(); !slices.Equal(left, []string{begun, "kmsd/notes.txt"}) {
		t.Errorf("begun are still %q", left)
	}
	if strings.Contains(strings.Join(s.Warnings, "\n"), "AccessDenied") {
		t.Errorf("the warning stays: %q", s.Warnings)
	}
}
