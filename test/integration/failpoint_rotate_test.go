//go:build failpoint

package integration_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// ofNewRoot kills the leader and the other member at each failpoint hit during a root key rotation.
// Each run kills both once. The cluster resumes the rotation.
func (c *crashes) ofNewRoot(t *testing.T) {
	prepare := func(t *testing.T) *deployment {
		f := startFast(t)
		m := f.newMember()
		m.env = []string{fastElections}
		f.ok(m.run("join", "--token", f.token(), f.members[0].cluster))
		m.launch()
		m.awaitReady()
		m.id = m.nodeID()
		for _, m := range f.members {
			must(t, "stopping "+m.name, 0, m.Stop())
		}
		return f
	}
	var hits [2][]hit
	for i := range hits {
		f, tr := prepare(t), newTrace(t)
		f.members[i].arm(tr.env())
		f.replaceRoot(func() {})
		hits[i] = c.sample(t, ofRootKey(tr.hits(t)))
		f.end()
	}
	for i := range max(len(hits[0]), len(hits[1])) {
		ends := [2]hit{hits[0][i%len(hits[0])], hits[1][i%len(hits[1])]}
		t.Run(fmt.Sprintf("leader at %s, follower at %s", ends[0], ends[1]), func(t *testing.T) {
			t.Parallel()
			f := prepare(t)
			for i, at := range ends {
				f.members[i].arm(at.kill())
			}
			var exited [2]bool
			key := f.replaceRoot(func() { f.restartKilled(ends, &exited) })
			poll(t, pollInterval, "both members to serve", func() bool {
				f.restartKilled(ends, &exited)
				return f.members[0].isReady() && f.members[1].isReady()
			})
			for i, m := range f.members {
				c.account(ends[i], exited[i])
				_, err := f.kms(m).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &key})
				must(t, "DescribeKey through "+m.name, 0, err)
				m.checkLeftovers()
			}
			f.checkDigests()
		})
	}
}

// ofRootKey keeps only the hits that concern the root key: its files, its commands, and the erasure
// that follows.
func ofRootKey(hits []hit) []hit {
	return slices.DeleteFunc(distinctHits(hits), func(m hit) bool {
		for _, part := range []string{"seal/", "root.", "erased.json", "command 68", "command 69", "command 70", "command 71", "command 72", "log truncated", "snapshot"} {
			if strings.Contains(string(m), part) {
				return false
			}
		}
		return true
	})
}

// replaceRoot starts the members and replaces their root key. meanwhile runs again and again.
func (f *deployment) replaceRoot(meanwhile func()) (key string) {
	t := f.t
	t.Helper()
	for _, m := range f.members {
		m.launch()
	}
	for _, m := range f.members {
		m.awaitReady()
	}
	key, _ = create(t, f.kms(f.members[0]))
	old := f.members[0].root().RootKeyID
	for _, m := range f.members {
		m.fire()
	}
	asked := false
	poll(t, pollInterval, "the root key to be replaced", func() bool {
		meanwhile()
		if !asked { // a call to a node that died may have had no effect
			asked = runOnce(t, f.members[0].program, []string{"KMSD_CONFIG=" + f.members[0].config}, "rotate-root").code == 0
			return false
		}
		return !slices.ContainsFunc(f.members, func(m *member) bool { return !m.hasNewRoot(old) })
	})
	return key
}

// ofNewRecovery kills "kmsd rotate-recovery" after it has printed the new identity. Backups still
// use the old one, and the next attempt succeeds.
func (c *crashes) ofNewRecovery(t *testing.T) {
	f := startFast(t)
	m := f.members[0]
	const at hit = "recovery identity printed;;1"
	env := []string{"KMSD_CONFIG=" + m.config, "AWS_ACCESS_KEY_ID=" + f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + f.root.SecretAccessKey}
	r := runOnce(t, m.program, append(env, at.kill()), "rotate-recovery", "--rotate-root")
	f.checkKilled(r, at)
	c.add(at)
	if !strings.Contains(r.stdout, "AGE-SECRET-KEY-PQ-1") {
		t.Errorf("it has printed %q", r.stdout)
	}
	f.backup(m, "old")
	f.json(m.admin("rotate-recovery", "--keep-root", "--json"), &f.root)
	f.backup(m, "new")
}
