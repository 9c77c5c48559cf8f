//go:build failpoint

package integration_test

import (
	"context"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// keysPerSnapshot is the number of keys that it takes to get a snapshot and a truncated log.
const keysPerSnapshot = 24

// snapshotsAfterTrace is a number of snapshots by which a node is well past every hit of the
// trace, which ends with the second truncation of the log.
const snapshotsAfterTrace = 12

// make creates keysPerSnapshot keys through a member, unless it stops responding.
func (m *member) make(keys []string) []string {
	m.f.t.Helper()
	client := m.f.kms(m)
	ctx, cancel := context.WithCancel(m.f.t.Context())
	defer cancel()
	go func(exited <-chan struct{}) { // the client would retry a killed node for a minute
		select {
		case <-exited:
			cancel()
		case <-ctx.Done():
		}
	}(m.Exited)
	for range keysPerSnapshot {
		out, err := client.CreateKey(ctx, &kms.CreateKeyInput{})
		if err != nil {
			break
		}
		keys = append(keys, *out.KeyMetadata.KeyId)
	}
	return keys
}

// checkKeys checks that a member has the keys that were acknowledged.
func (m *member) checkKeys(keys []string) {
	m.f.t.Helper()
	have := map[string]bool{}
	pages := kms.NewListKeysPaginator(m.f.kms(m), &kms.ListKeysInput{Limit: aws.Int32(1000)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(m.f.t.Context())
		must(m.f.t, "ListKeys", page, err)
		for _, k := range page.Keys {
			have[*k.KeyId] = true
		}
	}
	for _, id := range keys {
		if !have[id] {
			m.f.t.Errorf("%s has lost the key %s", m.name, id)
		}
	}
}

// A snapshotted cluster has two stopped nodes. The first has truncated its log after a snapshot,
// and the second is behind that snapshot.
type snapshotted struct {
	*template
	keys []string
}

func newSnapshotted(t *testing.T) *snapshotted {
	t.Helper()
	s := &snapshotted{template: &template{deployment: startFast(t)}}
	first, second := s.members[0], s.newMember()
	second.env = []string{fastElections}
	s.ok(second.run("join", "--token", s.token(), first.cluster))
	second.launch()
	second.awaitReady()
	second.id = second.nodeID()
	must(t, "stopping the second node", 0, second.Stop())
	must(t, "stopping the first node", 0, first.Stop())
	first.env = []string{snapshots}
	first.launch()
	first.awaitReady()
	s.keys = first.make(nil)
	poll(t, pollInterval, "a snapshot", func() bool { return len(first.snapshots()) > 0 })
	s.keys = first.make(s.keys)
	s.end()
	return s
}

// snapshots lists a member's.
func (m *member) snapshots() []string { return m.files("raft/snapshots/*/meta.json") }

// ofSnapshots kills a node at each failpoint hit while it writes snapshots. All acknowledged writes
// are present after a restart.
func (c *crashes) ofSnapshots(t *testing.T) {
	tr := newTrace(t)
	traced, _ := makeUntil(t, tr.env(), func(*member) bool {
		return slices.Contains(tr.hits(t), "log truncated;;2")
	})
	traced.crash()
	each(t, c.sample(t, firstOfSnapshots(tr.hits(t))), func(t *testing.T, at hit) {
		taken := map[string]bool{}
		m, keys := makeUntil(t, at.kill(), func(m *member) bool {
			for _, name := range m.snapshots() {
				taken[name] = true
			}
			return !m.runs() || len(taken) > snapshotsAfterTrace
		})
		// The trace can include the last steps of the node's start, which another run finishes
		// before its failpoint is armed.
		exited := !m.runs()
		c.account(at, exited)
		if exited {
			m.awaitKill(at)
		} else {
			m.crash()
		}
		m.env = []string{snapshots}
		m.launch()
		m.awaitReady()
		m.checkKeys(keys)
		keys = m.make(keys)
		m.checkLeftovers()
		m.crash()
		m.launch()
		m.awaitReady()
		m.checkKeys(keys)
	})
}

// makeUntil has a new node with a failpoint create keys and snapshots until done returns true.
func makeUntil(t *testing.T, env string, done func(*member) bool) (m *member, keys []string) {
	t.Helper()
	m = startFast(t).members[0]
	must(t, "stopping the node", 0, m.Stop())
	m.arm(env)
	m.env = append(m.env, snapshots)
	m.launch()
	m.awaitReady()
	m.fire()
	poll(t, pollInterval, "the node to be done", func() bool {
		keys = m.make(keys)
		return done(m)
	})
	return m, keys
}

// firstOfSnapshots returns the hits that belong to the first snapshots, and those of some log
// entries between them.
func firstOfSnapshots(hits []hit) []hit {
	seen := map[string]int{}
	return slices.DeleteFunc(hits, func(m hit) bool {
		seen[m.point()]++
		return seen[m.point()] > 2
	})
}

// ofStart kills a node that has a snapshot at each failpoint hit during startup.
func (c *crashes) ofStart(t *testing.T) {
	s, tr := newSnapshotted(t), newTrace(t)
	f := s.clone(t)
	f.members[0].env = []string{fastElections, tr.env()}
	f.members[0].launch()
	f.members[0].awaitReady()
	hits := tr.hits(t)
	f.end()
	each(t, c.sample(t, hits), func(t *testing.T, at hit) {
		f := s.clone(t)
		m := f.members[0]
		m.env = []string{fastElections, at.kill()}
		m.launch()
		c.account(at, m.killedAt(at))
		m.env = []string{fastElections}
		m.launch()
		m.awaitReady()
		m.checkKeys(s.keys)
		m.checkLeftovers()
	})
}

// ofInstall kills a starting node at each failpoint hit while it installs a snapshot from the
// leader, which it needs because no log still has its missing entries.
func (c *crashes) ofInstall(t *testing.T) {
	s, tr := newSnapshotted(t), newTrace(t)
	f := s.clone(t)
	first, behind := f.members[0], f.members[1]
	first.launch()
	first.awaitReady()
	behind.env = []string{fastElections, tr.env()}
	behind.launch()
	behind.awaitReady()
	hits := tr.hits(t)
	f.end()
	if !slices.ContainsFunc(hits, func(m hit) bool { return m.point() == "restore done" }) {
		t.Fatalf("the node got no snapshot: %q", hits)
	}
	each(t, c.sample(t, distinctHits(hits)), func(t *testing.T, at hit) {
		f := s.clone(t)
		first, behind := f.members[0], f.members[1]
		first.launch()
		first.awaitReady()
		behind.env = []string{fastElections, at.kill()}
		behind.launch()
		c.account(at, behind.killedAt(at))
		behind.env = []string{fastElections}
		behind.launch()
		behind.awaitReady()
		behind.checkKeys(s.keys)
		behind.checkLeftovers()
		f.checkDigests()
	})
}
