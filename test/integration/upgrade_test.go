//go:build upgrade

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/fsm"
)

const (
	lastRelease        = "f8cddcc2"
	lastReleaseVersion = 14
	// founderAt13 only creates a cluster, because the last release cannot create one at that version.
	founderAt13 = "f0d174b3"
)

// A predecessor is the last release, in a cluster that it has created or that it holds at an older version.
type predecessor struct {
	program string
	founder string // the program that creates the cluster
	version uint32 // the cluster's
}

func (p predecessor) retiresMaterial() bool { return p.version >= fsm.VersionRetirements }
func (p predecessor) storesAuthors() bool   { return p.version >= fsm.VersionSecretAuthors }

// hasOlderVersion reports whether an upgrade raises the cluster version. If not, there is nothing to hold.
func (p predecessor) hasOlderVersion() bool { return p.version < fsm.NewestVersion }

// TestUpgrade upgrades serving clusters from the last release, and rolls them back.
func TestUpgrade(t *testing.T) {
	// Builds without a revision would otherwise report the same release.
	program := release(t, lastRelease, patched(t, lastRelease, "internal/version/VERSION", "-dev", "-previous"))
	last := predecessor{program, program, lastReleaseVersion}
	t.Run("rolling", func(t *testing.T) { upgradeFrom(t, last) })
	t.Run("rollback", func(t *testing.T) { heldUpgradeFrom(t, last) })
	t.Run("held at 13", func(t *testing.T) { heldUpgradeFrom(t, predecessor{program, release(t, founderAt13), 13}) })
}

// upgradeFrom performs a rolling upgrade while callers write and read through all nodes. With one
// node upgraded, both versions take a turn as leader. No acknowledged write is lost, and the states
// match.
func upgradeFrom(t *testing.T, p predecessor) {
	t.Parallel()
	f := startOneWith(t, p.program)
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
	old := upgraded.root().RootKeyID
	f.ok(upgraded.local("rotate-root"))
	f.awaitRoot(old)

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
	values.check()
	f.storesValues()
	f.wantCustodyOnNodes()

	old = upgraded.root().RootKeyID
	f.ok(upgraded.local("rotate-root"))
	f.awaitRoot(old)
	checkKeys(t, "with another root key", keys, clients[0])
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

// overNetwork runs this tree's command at the member's API, with the root access key.
func (m *member) overNetwork(args ...string) result {
	f := m.f
	f.t.Helper()
	root := []string{"AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	return runProgram(f.t, binary, root, append(args, "--endpoint", "https://"+m.api, "--ca-bundle", f.root.APICAFile)...)
}

// wantCustodyOnNodes checks that an administrator's access key copies no key from an upgraded cluster with default settings.
func (f *deployment) wantCustodyOnNodes() {
	t := f.t
	t.Helper()
	//lint:ignore SA1019 Recovery identities are X25519 keys.
	thief, err := age.GenerateX25519Identity()
	must(t, "making the thief's identity", thief, err)
	tokens := f.members[0].admin("token", "list").stdout
	for _, m := range f.members {
		for _, line := range []string{
			"token create", "rotate-recovery --keep-root", "backup recipients --yes --keep-root " + thief.Recipient().String(),
			"root-credential reset --yes",
		} {
			wantText(t, m.overNetwork(strings.Fields(line)...).stderr, "only at a node's admin socket")
		}
	}
	if now := f.members[0].admin("token", "list"); now.code != 0 || now.stdout != tokens {
		t.Errorf("the join tokens have changed from\n%sto %+v", tokens, now)
	}
	stolen, identity := filepath.Join(f.dir, "stolen.backup"), filepath.Join(f.dir, "thief.txt")
	must(t, "saving the thief's identity", 0, os.WriteFile(identity, []byte(thief.String()), 0o600))
	f.ok(f.members[0].overNetwork("backup", "create", "-o", stolen))
	wantText(t, runCommand(t, nil, "backup", "verify", stolen, "--recovery-identity", identity).stderr, "other recovery identities")
	f.ok(runCommand(t, nil, "backup", "verify", stolen, "--recovery-identity", f.identity()))
}
