//go:build drill

package integration_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// compareAdvice is the command that status and doctor must print for a copy that kmsd has kept.
const compareAdvice = "kmsd backup compare"

// A revertedPair is a stopped cluster in which two nodes were restored from images.
type revertedPair struct {
	*deployment
	intact   *member
	restored []*member
	// old is in the images, and lost only on the intact node.
	old, lost []drillEntry
}

// revertTwo begins a term after it has taken the images, which the restored nodes then use again.
func revertTwo(t *testing.T) *revertedPair {
	f := startDrill(t)
	p := &revertedPair{deployment: f, intact: f.members[2], restored: f.members[:2], old: f.members[0].write(2)}
	f.checkDigests()
	images := takeImages(p.restored...)
	f.leader().replace(binary)
	p.lost = p.intact.write(4)
	f.crashAll()
	revert(images)
	return p
}

// rescue checks that both sides report the fork, and that the intact node's disk brings everything back.
func (p *revertedPair) rescue(later []drillEntry) {
	p.t.Helper()
	supervise("the intact node to report the fork", warns(compareAdvice), p.intact)
	p.intact.wantReported(compareAdvice)
	p.leaderOf(p.restored).wantReported(compareAdvice)
	p.intact.awaitOutput("this node is cut off", "doctor")
	if p.intact.isReady() {
		p.t.Error("the intact node serves beside the restored ones")
	}
	p.intact.stop()
	p.restored[0].bringBack(p.intact, p.intact.data, p.lost)
	p.wantRecovered(p.old, p.lost, later)
}

// leaderOf waits until one of the members leads.
func (f *deployment) leaderOf(members []*member) *member {
	f.t.Helper()
	found := -1
	poll(f.t, pollInterval, "a leader", func() bool {
		found = slices.IndexFunc(members, func(m *member) bool {
			s, ok := m.tryStatus()
			return ok && s.LeaderID == s.NodeID
		})
		return found >= 0
	})
	return members[found]
}

// The restored nodes' log is shorter, so Raft would truncate the intact one.
func TestDrillIntactNodeStartsLast(t *testing.T) {
	t.Parallel()
	p := revertTwo(t)
	startAll(p.restored...)
	p.rescue(nil)
}

// The intact node tells the others that their disks are old, unless they elect a leader first.
func TestDrillIntactNodeStartsWithTheOthers(t *testing.T) {
	t.Parallel()
	p := revertTwo(t)
	needsTrust := func(m *member) bool { return len(m.files("raft.forgotten")) > 0 && warns("state-lost")(m) }
	hasSettled := func(*member) bool {
		return p.intact.isReady() || warns(compareAdvice)(p.intact) || (needsTrust(p.restored[0]) && needsTrust(p.restored[1]))
	}
	supervise("service, or advice", hasSettled, p.members...)
	switch {
	case warns(compareAdvice)(p.intact):
		p.rescue(nil)
		return
	case !p.intact.isReady():
		p.trustDisk()
	}
	startAll(p.members...)
	p.wantRecovered(p.old, p.lost)
}

// trustDisk follows the manual for a cluster in which most nodes have lost state.
func (p *revertedPair) trustDisk() {
	p.t.Helper()
	for _, m := range p.restored {
		m.stop()
		r := m.run("recover", "--trust-disk", "--yes")
		if r.code == 0 {
			return
		}
		wantText(p.t, r.stderr, "has a later log")
		supervise("the node to run", func(m *member) bool { _, ok := m.tryStatus(); return ok }, m)
	}
	p.t.Fatal("neither disk is trusted")
}

// The restored nodes' log is longer and has the same terms, so Raft would append to the intact one.
func TestDrillRestoredNodesOutgrowTheIntactLog(t *testing.T) {
	t.Parallel()
	p := revertTwo(t)
	startAll(p.restored...)
	p.rescue(p.restored[0].write(3 * len(p.lost)))
}

// The restored nodes have compacted their log, so Raft would send a snapshot.
func TestDrillRestoredNodesHaveCompacted(t *testing.T) {
	t.Parallel()
	p := revertTwo(t)
	for _, m := range p.restored {
		m.env = append(m.env, "KMSD_FAILPOINT_SETTINGS=snapshots")
	}
	startAll(p.restored...)
	later := p.restored[0].write(3 * len(p.lost))
	supervise("snapshots", func(m *member) bool { return len(m.files("raft/snapshots/*")) > 0 }, p.restored...)
	p.rescue(later)
}

// After all nodes were restored, only an automatic backup has the newer keys. The log then passes its index.
func TestDrillAllNodesRestored(t *testing.T) {
	t.Parallel()
	f, dir := startDrill(t), t.TempDir()
	for _, m := range f.members {
		m.env = append(m.env, "KMSD_BACKUP_DIR="+dir, "KMSD_BACKUP_WITHIN=1m")
		m.replace(binary)
	}
	first := f.members[0]
	old := first.write(2)
	f.awaitBackupOf(dir, old)
	f.checkDigests()
	images := takeImages(f.members...)
	lost := first.write(4)
	only := f.awaitBackupOf(dir, lost)
	f.crashAll()
	beforeRevert, _ := filepath.Glob(filepath.Join(dir, "*.backup")) // the pattern is valid
	revert(images)

	startAll(f.members...)
	later := first.write(3 * len(lost))
	f.awaitBackupOf(dir, later)
	later = append(later, first.write(1)...)
	f.awaitBackupOf(dir, later) // the pass that has deleted superseded files is over
	if _, err := os.Stat(only); err != nil {
		t.Fatalf("the only backup of the lost keys is gone: %v", err)
	}
	f.leader().wantReported(compareAdvice)
	f.leader().wantReported(filepath.Base(only))
	first.bringBack(first, only, lost)
	for _, file := range beforeRevert { // a restore would refuse to choose between two histories
		must(t, "deleting a backup", 0, os.RemoveAll(file))
	}
	f.wantRecovered(old, lost, later)
}

// awaitBackupOf returns an automatic backup that has the ledger's last entry.
func (f *deployment) awaitBackupOf(dir string, ledger []drillEntry) (found string) {
	f.t.Helper()
	checked := map[string]bool{}
	poll(f.t, 10*pollInterval, "an automatic backup", func() bool {
		files, _ := filepath.Glob(filepath.Join(dir, "*.backup")) // the pattern is valid
		for _, file := range files {
			if checked[file] {
				continue
			}
			checked[file] = true
			r := runCommand(f.t, nil, "backup", "verify", "--list", file, "--recovery-identity", f.identity())
			if strings.Contains(r.stdout, ledger[len(ledger)-1].key) {
				found = file
			}
		}
		return found != ""
	})
	return found
}

// The first node is restored to when it was the only member, so it needs nobody's vote.
func TestDrillSoleVoterRestored(t *testing.T) {
	t.Parallel()
	f := startOne(t)
	f.startApplication()
	first, root := f.members[0], f.rootKey()
	old := first.write(2)
	revoked := first.user(root, "leaver", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`)
	images := takeImages(first)
	f.joinTwo()
	f.awaitVoters(3)
	healthy := f.members[1:]
	first.iam(root, "DeleteAccessKey", "UserName", "leaver", "AccessKeyId", revoked.AccessKeyID)
	newer := first.write(2)
	first.crash()
	f.wantLedger(newer)
	revert(images)

	for _, m := range healthy {
		m.freeze()
	}
	startAll(first)
	lost := first.write(2) // before the first contact
	for _, m := range healthy {
		m.thaw()
	}
	first.wantOutdated()
	for _, m := range healthy {
		if _, err := f.kms(m, once, as(revoked)).ListKeys(t.Context(), &kms.ListKeysInput{}); err == nil {
			t.Errorf("%s accepts the deleted access key", m.name)
		}
	}
	healthy[0].bringBack(first, first.data, lost)
	f.wantRecovered(old, newer, lost)
}

// wantOutdated checks that a running member stops, does not start again, and says what to do.
func (m *member) wantOutdated() {
	m.f.t.Helper()
	m.exitsWith(codeNotConfigured)
	m.launch()
	m.exitsWith(codeNotConfigured)
	m.awaitOutput(compareAdvice, "doctor")
}

// A node is restored to before a rotation of the root key, after which it cannot resync.
func TestDrillOutdatedNode(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	first, outdated := f.members[0], f.members[2]
	ledger := first.write(2)
	images := takeImages(outdated)
	f.rotateRoot()
	// The node then gives the others the proof that it has replaced the key in its image.
	poll(t, pollInterval, "the node to renew its certificate", func() bool {
		return strings.Contains(outdated.Stderr.String(), "renewed the node's certificate")
	})
	ledger = append(ledger, first.write(2)...)
	outdated.crash()
	revert(images)

	outdated.launch()
	outdated.wantOutdated()
	if r := outdated.run("recover", "--keep-api-ca", "--yes"); r.code != codeRefused {
		t.Fatalf("kmsd recover beside two healthy members exited with code %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	f.ok(first.admin("remove-peer", "--yes", outdated.name))
	f.join(f.token())
	f.awaitVoters(3)
	f.wantRecovered(ledger)
}
