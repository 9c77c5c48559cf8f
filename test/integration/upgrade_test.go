//go:build upgrade

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/fsm"
)

// A predecessor is a commit from which a serving cluster can be upgraded.
type predecessor struct {
	commit      string
	version     uint32 // its cluster version
	versionFile string // where its release is written
}

var predecessors = []predecessor{
	{"730e63f", 1, ""},
	{"6085827", 5, "cmd/kmsd/VERSION"},
	{"6c52dfa", 9, "internal/version/VERSION"},
	{"19630d9", 11, "internal/version/VERSION"},
	{"75afe21", 12, "internal/version/VERSION"},
	{"26ab42d", 13, "internal/version/VERSION"},
	{"1352f74a", 13, "internal/version/VERSION"},
	{"7f51292a", 13, "internal/version/VERSION"},
	{"341583f8", 13, "internal/version/VERSION"},
	{"a22fb87d", 13, "internal/version/VERSION"},
	{"f0d174b3", 13, "internal/version/VERSION"},
	{"ebfba1f2", 14, "internal/version/VERSION"},
}

func (p predecessor) rotatesRoot() bool     { return p.version >= 4 }
func (p predecessor) storesValues() bool    { return p.version >= 8 }
func (p predecessor) hasJournal() bool      { return p.version >= 9 }
func (p predecessor) resetsPolicy() bool    { return p.version >= 10 }
func (p predecessor) retiresMaterial() bool { return p.version >= fsm.VersionRetirements }
func (p predecessor) storesAuthors() bool   { return p.version >= fsm.VersionSecretAuthors }

// hasOlderVersion reports whether an upgrade raises the cluster version. If not, there is nothing to hold.
func (p predecessor) hasOlderVersion() bool { return p.version < fsm.NewestVersion }

func (p predecessor) build(t *testing.T) (program string) {
	if p.versionFile == "" {
		return release(t, p.commit)
	}
	// Builds without a revision would otherwise report the same release.
	return release(t, p.commit, patched(t, p.commit, p.versionFile, "-dev", "-previous"))
}

// TestUpgrade upgrades serving clusters from each commit that is promised to allow it, and rolls
// back to those that are promised to allow that.
func TestUpgrade(t *testing.T) {
	for _, p := range predecessors {
		t.Run(p.commit, func(t *testing.T) {
			t.Parallel()
			program := p.build(t)
			t.Run("rolling", func(t *testing.T) { upgradeFrom(t, p, program) })
			if p.commit == "6c52dfa" {
				t.Run("page tokens", func(t *testing.T) { continuesListsOf(t, program) })
				t.Run("fips140=only", func(t *testing.T) { repairRecipientOf(t, program) })
			}
			if p.commit == "26ab42d" {
				t.Run("shares", func(t *testing.T) { sharesAmong(t, program) })
			}
			if p.commit == "1352f74a" {
				t.Run("self-service", func(t *testing.T) { selfServiceAmong(t, program) })
			}
			if p.commit == "7f51292a" {
				t.Run("applications", func(t *testing.T) { applicationsAmong(t, program) })
			}
			if p.commit == "341583f8" {
				t.Run("custody", func(t *testing.T) { custodyAmong(t, program) })
			}
			if p.version >= 5 {
				t.Run("held", func(t *testing.T) { heldUpgradeFrom(t, p, program) })
			}
		})
	}
}

// upgradeFrom performs a rolling upgrade while callers write and read through all nodes. With one
// node upgraded, both versions take a turn as leader. No acknowledged write is lost, and the states
// match.
func upgradeFrom(t *testing.T, p predecessor, previous string) {
	t.Parallel()
	f := startOneWith(t, previous)
	f.joinTwo()
	f.awaitVoters(3)
	elsewhere := newRegion() // the traffic needs its own Region
	clients := f.everyKMS(f.members, func(o *kms.Options) { o.Region = elsewhere })
	keys := useKeys(t, clients...)
	values := f.newValueLedger(p)

	tr := f.startTraffic()
	// Among candidates with equal logs the higher ID wins, so the lowest might never become the leader.
	upgraded := slices.MaxFunc(f.followers(f.leader()), func(a, b *member) int { return strings.Compare(a.id, b.id) })
	upgraded.replace(binary)
	upgraded.awaitOthers(2)
	f.wantCalmAdvice("during an upgrade", f.members...)
	tr.awaitMore(20)
	until(t, "the upgraded node to lead", func() bool {
		m := f.leader()
		if m != upgraded {
			m.crash() // a graceful handover may pick the other node each time
			m.launch()
			m.awaitReady()
		}
		return m == upgraded
	})
	tr.awaitMore(20)
	values.extend(upgraded)
	upgraded.replace(binary)
	if f.leader() == upgraded {
		t.Error("no node of the earlier version took over")
	}
	tr.awaitMore(20)
	tr.check()
	checkKeys(t, "with one node upgraded", keys, clients...)
	values.extend(upgraded)
	upgraded.rotateAmongPrevious(p.rotatesRoot())

	f.region = newRegion()
	tr = f.startTraffic()
	left := 2
	for _, m := range f.members {
		if m != upgraded {
			m.replace(binary)
			left--
			upgraded.awaitOthers(left)
			tr.awaitMore(20)
		}
	}
	tr.check()
	checkKeys(t, "with all nodes upgraded", keys, clients[0])

	if p.hasOlderVersion() {
		upgraded.refusesDowngrade()
	}
	if !p.hasJournal() {
		upgraded.refusesJournal()
	}
	values.check()
	f.storesValues()
	f.wantCustodyOnNodes()

	old := upgraded.root().RootKeyID
	f.ok(upgraded.local("rotate-root"))
	f.awaitRoot(old)
	checkKeys(t, "with another root key", keys, clients[0])
}

// repairRecipientOf follows the advice of status for a cluster that the previous program has created
// with an invalid recovery recipient.
func repairRecipientOf(t *testing.T, previous string) {
	t.Parallel()
	f := newDeployment(t)
	m := f.newMember()
	m.program, m.env = previous, []string{fipsOnly}
	f.readInit(m.run("init", "--json"))
	m.program = fastBinary
	m.launch()
	m.awaitReady()
	wantText(t, m.readyStatus().stdout, "Use fips140=on", "the recovery recipient is invalid: run kmsd rotate-recovery")
	wantText(t, m.local("status", "--json").stdout, `"command": "sudo kmsd rotate-recovery --keep-root"`)
	m.env = nil
	m.replace(fastBinary)
	f.json(m.admin("rotate-recovery", "--keep-root", "--json"), &f.root)
	f.backup(m, "repaired.backup")
}

// rotateAmongPrevious replaces the root key while the other members run the previous program.
func (m *member) rotateAmongPrevious(supported bool) {
	t := m.f.t
	t.Helper()
	if supported {
		old := m.root().RootKeyID
		m.f.ok(m.local("rotate-root"))
		m.f.awaitRoot(old)
		return
	}
	// A leader of the earlier version does not know the call, and one of the later version
	// refuses it.
	r := runOnce(t, binary, []string{"KMSD_CONFIG=" + m.config}, "rotate-root")
	if r.code == 0 || m.root().RootKeyRotation != nil {
		t.Errorf("another root key with one node upgraded: got %+v", r)
	}
}

// refusesDowngrade checks that the previous program stops once the cluster version has been raised.
func (m *member) refusesDowngrade() {
	t := m.f.t
	t.Helper()
	poll(t, pollInterval, "the new release's cluster version", m.versions)
	must(t, "stopping "+m.name, 0, m.Stop())
	m.program = m.f.program
	m.launch()
	m.exitsWith(codeUndecodable)
	m.program = binary
	m.launch()
	m.awaitReady()
}

// refusesJournal checks that the previous program does not start with the journal that a crash has left.
func (m *member) refusesJournal() {
	t := m.f.t
	t.Helper()
	until(t, "the journal", func() bool {
		_, err := os.Stat(filepath.Join(m.data, "raft", "raft.journal"))
		return err == nil
	})
	m.crash()
	m.program = m.f.program
	m.launch()
	m.exitsWith(1)
	wantText(t, m.Stderr.String(), "node.json has format 2")
	m.program = binary
	m.launch()
	m.awaitReady()
}

// awaitOthers waits until a member's status lists want members that run another release.
func (m *member) awaitOthers(want int) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, fmt.Sprint(want, " members with another release"), func() bool {
		return strings.Count(m.local("status").stdout, "\nOther release") == want
	})
}

// versions reports whether the cluster has the version that the member supports.
func (m *member) versions() bool {
	var s struct{ ClusterVersion, SupportedClusterVersion uint32 }
	return m.askSocket("/v1/status", &s) && s.ClusterVersion == s.SupportedClusterVersion
}
