//go:build upgrade

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// TestUpgrade upgrades serving clusters from each commit that is promised to allow it.
func TestUpgrade(t *testing.T) {
	t.Run("730e63f", func(t *testing.T) {
		t.Parallel()
		upgradeFrom(t, release(t, "730e63f"), false)
	})
	t.Run("6085827", func(t *testing.T) {
		t.Parallel()
		// Builds without a revision would otherwise report the same release.
		version := patched(t, "6085827", "cmd/kmsd/VERSION", "-dev", "-previous")
		upgradeFrom(t, release(t, "6085827", version), true)
	})
}

// upgradeFrom performs a rolling upgrade while callers write and read through all nodes. With one
// node upgraded, both versions take a turn as leader. No acknowledged write is lost, and the states
// match. rotatesRoot says whether the previous program can rotate the root key.
func upgradeFrom(t *testing.T, previous string, rotatesRoot bool) {
	f := startOneWith(t, previous)
	f.joinTwo()
	f.awaitVoters(3)
	elsewhere := newRegion() // the traffic needs its own Region
	clients := f.everyKMS(f.members, func(o *kms.Options) { o.Region = elsewhere })
	keys := useKeys(t, clients...)

	tr := f.startTraffic()
	upgraded := f.followers(f.leader())[0]
	upgraded.replace(binary)
	upgraded.awaitOthers(2)
	tr.awaitMore(20)
	for f.leader() != upgraded { // a graceful handover may pick the other node each time
		m := f.leader()
		m.crash()
		m.launch()
		m.awaitReady()
	}
	tr.awaitMore(20)
	upgraded.replace(binary)
	if f.leader() == upgraded {
		t.Error("no node of the earlier version took over")
	}
	tr.awaitMore(20)
	tr.check()
	checkKeys(t, "with one node upgraded", keys, clients...)
	upgraded.refusesValues()
	upgraded.rotateAmongPrevious(rotatesRoot)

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

	upgraded.refusesDowngrade()
	f.storesValues()

	old := upgraded.root().RootKeyID
	f.ok(upgraded.local("rotate-root"))
	f.awaitRoot(old)
	checkKeys(t, "with another root key", keys, clients[0])
}

// refusesValues checks that an upgraded node refuses secrets and parameters while others are not.
func (m *member) refusesValues() {
	c := m.values()
	_, secret := c.ask("secretsmanager", "CreateSecret", fields{"Name": "db"})
	_, parameter := c.ask("ssm", "PutParameter", fields{"Name": "db", "Value": "early", "Type": "String"})
	_, read := c.ask("ssm", "GetParameter", fields{"Name": "db"})
	for _, answer := range []string{secret, parameter, read} {
		wantText(m.f.t, answer, "The cluster is being upgraded")
	}
}

// storesValues writes a secret and a parameter through one node, and reads them through all.
func (f *deployment) storesValues() {
	c := f.members[0].values()
	c.createSecret("db", "secret", "")
	c.putParameter("db", "parameter", "Standard")
	for _, m := range f.members {
		m.values().wantSecret("db", "secret")
		m.values().wantParameter("db", "parameter")
	}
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
	must(t, "stopping "+m.name, 0, m.terminate())
	m.program = m.f.program
	m.launch()
	m.exitsWith(codeUndecodable)
	m.program = binary
	m.launch()
	m.awaitReady()
	m.refusesJournal()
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
	wantText(t, m.stderr.String(), "node.json has format 2")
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

// replace stops the node as an operator does and starts it again, with a build that may be
// another one.
func (m *member) replace(program string) {
	m.f.t.Helper()
	must(m.f.t, "stopping "+m.name, 0, m.terminate())
	m.program = program
	m.launch()
	m.awaitReady()
}
