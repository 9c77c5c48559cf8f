package integration_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A rootStatus is what "kmsd status --json" says of the root key.
type rootStatus struct {
	RootKeyID       string
	RootKeyRotation *struct {
		Step     string
		WaitsFor []string
	}
}

func (m *member) root() (s rootStatus) {
	m.f.t.Helper()
	m.f.json(m.readyStatus("--json"), &s)
	return s
}

func (f *deployment) rotateRoot() {
	f.t.Helper()
	m := f.members[0]
	old := m.root().RootKeyID
	f.ok(m.local("rotate-root"))
	f.awaitRoot(old)
}

// awaitRoot waits until the running members have discarded the old root key.
func (f *deployment) awaitRoot(old string) {
	f.t.Helper()
	for _, m := range f.alive() {
		poll(f.t, pollInterval, m.name+" to have only the new root key", func() bool { return m.hasNewRoot(old) })
	}
}

// hasNewRoot reports whether the member has another root key than old, and nothing of old.
func (m *member) hasNewRoot(old string) bool {
	var s rootStatus
	return m.askSocket("/v1/status", &s) && s.RootKeyID != "" && s.RootKeyID != old && s.RootKeyRotation == nil &&
		len(m.files("seal/root.*")) == 1 && len(m.files("seal/root."+s.RootKeyID+".sealed")) == 1
}

// TestRotateRoot replaces the root key under load. The cluster waits for a member that is down, and
// reports that. An earlier copy of a disk and its seal cannot decrypt later data, and earlier
// backups still work.
func TestRotateRoot(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, false)
	first := f.members[0]
	elsewhere := newRegion() // the traffic needs its own Region
	there := func(o *kms.Options) { o.Region = elsewhere }
	kept, _ := create(t, f.kms(first, there))
	path, before := f.backup(first, "before")
	_, lost := create(t, f.kms(first, there)) // missing from clusters restored from that backup
	later, _ := f.backup(first, "later")
	old := first.root().RootKeyID
	down := f.followers(f.leader())[0]
	must(t, "stopping a follower", 0, down.Stop())
	stolenNode := f.steal(down)
	must(t, "reading the disk with what was taken from it", 0, stolenNode.Reads(down.data))
	tr := f.startTraffic()
	through := f.alive()[0]
	f.ok(through.local("rotate-root"))
	poll(t, pollInterval, "the member that is down to be the only one missing", func() bool {
		r := through.root().RootKeyRotation
		return r != nil && r.Step == "sealing" && slices.Equal(r.WaitsFor, []string{down.id})
	})
	if r := through.local("status"); !strings.Contains(r.stdout, "waiting for these nodes to seal the new key: "+down.id) {
		t.Errorf("the status is\n%s", r.stdout)
	}
	f.ok(through.local("rotate-root")) // again, which changes nothing
	down.launch()
	down.awaitReady()
	f.awaitRoot(old)
	tr.awaitMore(20)
	tr.check()

	first.awaitRotation()
	for _, m := range f.members {
		m.refuses("the holder of an earlier copy of a disk", stolenNode.PeerCredentials())
	}

	for _, m := range f.members {
		must(t, "stopping "+m.name, 0, m.Stop())
		if err := stolenNode.Reads(m.data); err == nil {
			t.Errorf("the old root key opens what %s has on its disk", m.name)
		}
	}
	for _, m := range f.members {
		m.launch()
	}
	for _, m := range f.members {
		m.awaitReady()
		_, err := f.kms(m, there).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &kept})
		must(t, "DescribeKey through "+m.name, 0, err)
	}
	if r := runCommand(t, nil, "backup", "verify", path, "--recovery-identity", f.identity()); r.code != 0 {
		t.Errorf("the earlier backup does not open: %+v", r)
	}
	if _, after := f.backup(first, "after"); after.Keys < before.Keys {
		t.Errorf("%d keys are in a later backup, want %d or more", after.Keys, before.Keys)
	}

	// Restore a key from a backup whose root key has since been replaced.
	rebuilt := newDeployment(t)
	rebuilt.restored(f, path)
	m := rebuilt.members[0]
	f.ok(m.local("rotate-root"))
	rebuilt.awaitRoot(old)
	f.ok(m.admin("restore", later, "--key", lost, "--recovery-identity", f.identity()))
	_, err := rebuilt.kms(m, there).EnableKey(t.Context(), &kms.EnableKeyInput{KeyId: &lost})
	must(t, "EnableKey", 0, err)
	_, err = rebuilt.kms(m, there).Encrypt(t.Context(), &kms.EncryptInput{KeyId: &lost, Plaintext: []byte("x")})
	must(t, "Encrypt", 0, err)
}

// TestRotateRecovery checks that the new identity opens later backups and the old one opens earlier
// backups.
func TestRotateRecovery(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	old, _ := f.backup(m, "old")
	was := f.identity()
	kept := filepath.Join(f.dir, "old.txt")
	must(t, "keeping the old identity", 0, os.Rename(was, kept))
	r := m.admin("rotate-recovery", "--keep-root", "--json")
	f.ok(r)
	var made struct{ RecoveryIdentity, RecoveryRecipient string }
	must(t, "reading the new identity", 0, json.Unmarshal([]byte(r.stdout), &made))
	f.root.RecoveryIdentity = made.RecoveryIdentity
	current, _ := f.backup(m, "new")
	for path, wrong := range map[string]string{old: f.identity(), current: kept} {
		if r := runCommand(t, nil, "backup", "verify", path, "--recovery-identity", wrong); r.code == 0 {
			t.Errorf("%s opens with %s", path, wrong)
		}
	}
	f.ok(runCommand(t, nil, "backup", "verify", old, "--recovery-identity", kept))
	if r := m.admin("rotate-recovery", "--keep-root"); r.code != 0 || !strings.Contains(r.stdout, "  recovery identity   AGE-SECRET-KEY-PQ-1") {
		t.Errorf("got %+v", r)
	}
	if r := m.local("rotate-recovery", "--keep-root"); r.code != 0 || !strings.Contains(r.stdout, "AGE-SECRET-KEY") {
		t.Errorf("without credentials: got %+v", r)
	}
}

// TestLostSealIsReplaced gives a running node a new seal after its old one is lost.
func TestLostSealIsReplaced(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	key, _ := create(t, f.kms(m))
	must(t, "losing the key file", 0, os.Remove(m.seal))
	to := "file:" + filepath.Join(m.dir, "keys", "new.key")
	var out struct{ NodeID, Seal string }
	f.json(m.run("seal", "change", "--json", "--to", to), &out)
	if out.NodeID != m.id || out.Seal != to {
		t.Errorf("got %+v", out)
	}
	if r := m.run("seal", "change", "--to", "file:"+filepath.Join(m.data, "seal.key")); r.code == 0 {
		t.Errorf("a key file in the data directory: got %+v", r)
	}
	must(t, "stopping the node", 0, m.Stop())
	if r := m.run("seal", "change", "--to", "file:"+filepath.Join(m.dir, "keys", "newer.key")); r.code != 1 || !strings.Contains(r.stderr, "A running node does not need the old seal, but the request to it failed: ") {
		t.Errorf("without a node that runs: got %+v", r)
	}
	m.env = []string{"KMSD_SEAL=" + to}
	m.launch()
	m.awaitReady()
	_, err := f.kms(m).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &key})
	must(t, "DescribeKey", 0, err)
}
