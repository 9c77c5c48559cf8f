//go:build failpoint

package integration_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A template is a cluster whose nodes are stopped. Tests run copies of it.
type template struct {
	*deployment
	key   string // made before
	third *testkit.CompromisedNode
}

// newTemplate creates a cluster of three nodes, of which the first one votes.
func newTemplate(t *testing.T) *template {
	t.Helper()
	tm := &template{deployment: startFast(t)}
	token := tm.token("--uses", "2")
	for range 2 {
		m := tm.newMember()
		m.env = []string{fastElections}
		tm.ok(m.run("join", "--token", token, tm.members[0].cluster))
		m.launch()
		m.awaitReady()
		m.id = m.nodeID()
	}
	tm.key, _ = create(t, tm.kms(tm.members[0]))
	tm.end()
	tm.third = tm.steal(tm.members[2])
	return tm
}

// clone copies the cluster. Its nodes get addresses that no later copy reuses, because copies would
// accept each other's nodes as members.
func (tm *template) clone(t *testing.T) *deployment {
	t.Helper()
	f := newDeployment(t)
	f.root, f.region, f.trusted, f.ports = tm.root, tm.region, tm.trusted, tm.t
	for _, old := range tm.members {
		m := f.newMember()
		m.id, m.env = old.id, []string{fastElections}
		for from, to := range map[string]string{old.data: m.data, old.seal: m.seal} {
			text, err := exec.Command("cp", "-a", from, to).CombinedOutput()
			must(t, "copying a node: "+string(text), 0, err)
		}
	}
	tm.writePeers(f)
	return f
}

// writePeers gives the members of a copy each other's addresses. They cannot find each other when
// all addresses change at once.
func (tm *template) writePeers(f *deployment) {
	t := f.t
	t.Helper()
	for _, m := range f.members {
		file := filepath.Join(m.data, "peers.json")
		text, err := os.ReadFile(file)
		must(t, "reading where the others are", 0, err)
		for i, other := range f.members {
			text = bytes.ReplaceAll(text, []byte(tm.members[i].cluster), []byte(other.cluster))
		}
		must(t, "writing where the others are", 0, os.WriteFile(file, text, 0o600))
	}
}

// ofRotation removes a dead member, and kills the leader and the other member at each failpoint hit
// until the CA and the gossip key are replaced. Each run kills both once.
func (c *crashes) ofRotation(t *testing.T) {
	tm := newTemplate(t)
	var hits [2][]hit
	for i := range hits {
		tr, f := newTrace(t), tm.clone(t)
		f.members[i].arm(tr.env())
		f.removeThird(tm, func() {})
		hits[i] = c.sample(t, distinctHits(tr.hits(t)))
		f.end()
	}
	for i := range max(len(hits[0]), len(hits[1])) {
		ends := [2]hit{hits[0][i%len(hits[0])], hits[1][i%len(hits[1])]}
		t.Run(fmt.Sprintf("leader at %s, follower at %s", ends[0], ends[1]), func(t *testing.T) {
			t.Parallel()
			f := tm.clone(t)
			for i, at := range ends {
				f.members[i].arm(at.kill())
			}
			var exited [2]bool
			f.removeThird(tm, func() { f.restartKilled(ends, &exited) })
			for i, m := range f.members[:2] {
				m.awaitReady()
				c.account(ends[i], exited[i])
			}
			f.checkRotated(tm)
		})
	}
}

// distinctHits drops repeated hits of a failpoint, except those of the log, whose entries are
// different steps.
func distinctHits(hits []hit) []hit {
	return slices.DeleteFunc(hits, func(m hit) bool {
		return m.point() != "log stored" && !strings.HasSuffix(string(m), ";1")
	})
}

// restartKilled restarts each server that was killed at its failpoint.
func (f *deployment) restartKilled(ends [2]hit, exited *[2]bool) {
	f.t.Helper()
	for i, m := range f.members[:2] {
		if !m.runs() {
			m.awaitKill(ends[i])
			exited[i] = true
			m.env = []string{fastElections}
			m.launch()
		}
	}
}

// removeThird starts the first two members, removes the third, and waits until the CA is replaced.
// It calls meanwhile repeatedly.
func (f *deployment) removeThird(tm *template, meanwhile func()) {
	t := f.t
	t.Helper()
	f.startTwo()
	removal := f.startRemoval()
	poll(t, pollInterval, "the third member to be removed and the CA to be replaced", func() bool {
		meanwhile()
		select {
		case <-removal.Exited:
		default:
			return false
		}
		if removal.Cmd.ProcessState.ExitCode() != 0 { // the outcome is unknown
			removal = f.startRemoval()
			return false
		}
		return f.rotated(tm)
	})
}

// startTwo starts the first two members. Failpoint hits count once they know each other.
func (f *deployment) startTwo() {
	t := f.t
	t.Helper()
	running := f.members[:2]
	for _, m := range running {
		m.launch()
	}
	for _, m := range running {
		m.awaitReady()
	}
	poll(t, pollInterval, "the members to know each other's addresses", func() bool {
		list := f.list()
		return len(list) == 3 && !slices.ContainsFunc(running, func(m *member) bool {
			return !slices.ContainsFunc(list, func(l listed) bool { return l.MemberID == m.id && l.Healthy && l.Address == m.cluster })
		})
	})
	for _, m := range running {
		m.fire()
	}
}

func (f *deployment) startRemoval() *process {
	f.t.Helper()
	p := command("remove-peer", "--yes", f.members[2].id)
	setenv("KMSD_CONFIG="+f.members[0].config, "AWS_ACCESS_KEY_ID="+f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+f.root.SecretAccessKey)(p)
	must(f.t, "starting the removal", 0, p.Start())
	return p
}

// rotated reports whether both members trust a single CA that differs from the template's.
func (f *deployment) rotated(tm *template) bool {
	f.t.Helper()
	for i, m := range f.members[:2] {
		before, err := os.ReadFile(filepath.Join(tm.members[i].data, "tls", "ca.pem"))
		must(f.t, "reading the CAs", 0, err)
		now, err := os.ReadFile(filepath.Join(m.data, "tls", "ca.pem"))
		must(f.t, "reading the CAs", 0, err)
		if bytes.Count(now, []byte("BEGIN CERTIFICATE")) != 1 || bytes.Equal(now, before) {
			return false
		}
	}
	return true
}

// checkRotated checks that the removal and what follows it are complete, and that
// nothing is lost.
func (f *deployment) checkRotated(tm *template) {
	f.t.Helper()
	if n := f.memberCount(); n != 2 {
		f.t.Errorf("the cluster has %d members, want 2", n)
	}
	made, _ := create(f.t, f.kms(f.members[1]))
	for _, m := range f.members[:2] {
		m.refuses("the node that was removed", tm.third.PeerCredentials())
		for _, id := range []string{tm.key, made} {
			_, err := f.kms(m).DescribeKey(f.t.Context(), &kms.DescribeKeyInput{KeyId: &id})
			must(f.t, "DescribeKey through "+m.name, 0, err)
		}
		m.checkLeftovers()
	}
	f.checkDigests()
}
