//go:build failpoint

package integration_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// joinedPerCluster is the number of interrupted joins that are completed in one cluster.
const joinedPerCluster = 6

// ofJoin kills "kmsd join" at each failpoint hit. A second join completes the same node and creates
// no other.
func (c *crashes) ofJoin(t *testing.T) {
	f, tr := startFast(t), newTrace(t)
	m := f.newMember()
	m.env = []string{tr.env()}
	f.ok(m.run("join", "--token", f.token(), f.members[0].cluster))
	hits := c.sample(t, tr.hits(t))
	f.end()
	for part := range slices.Chunk(hits, joinedPerCluster) {
		t.Run(fmt.Sprint("from ", part[0]), func(t *testing.T) {
			t.Parallel()
			f := startFast(t)
			first := f.members[0]
			id, _ := create(t, f.kms(first))
			for i, at := range part {
				f.joinTwice(at, i%2 == 0, id)
				c.add(at)
				if n := f.memberCount(); n != i+2 {
					t.Fatalf("%s: the cluster has %d members, want %d", at, n, i+2)
				}
			}
		})
	}
}

// joinTwice kills a join at a failpoint hit and repeats it, either with the same token or with a
// new one, as an operator would after the token expired.
func (f *deployment) joinTwice(at hit, another bool, key string) {
	f.t.Helper()
	first, m := f.members[0], f.newMember()
	token := f.token()
	m.env = []string{at.kill()}
	f.checkKilled(m.run("join", "--token", token, first.cluster), at)
	m.env = []string{fastElections}
	begun := m.begun()
	if !m.starts(noNode, initAgain, joinAgain) {
		if another {
			token = f.token()
		}
		f.ok(m.run("join", "--token", token, first.cluster))
		m.launch()
		m.awaitReady()
	}
	m.id = m.nodeID()
	if begun != "" && m.id != begun {
		f.t.Errorf("%s: the node that has joined is %s, not %s, as which it began", at, m.id, begun)
	}
	_, err := f.kms(m).DescribeKey(f.t.Context(), &kms.DescribeKeyInput{KeyId: &key})
	must(f.t, "DescribeKey through the node that has joined", 0, err)
	m.checkLeftovers()
	m.crash()
}

// begun returns the node ID of an unfinished join, or "" if there is none.
func (m *member) begun() string {
	m.f.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.data, "join.json"))
	if os.IsNotExist(err) {
		return ""
	}
	var pending struct{ NodeID string }
	must(m.f.t, "reading what was begun", 0, err)
	must(m.f.t, "reading what was begun", 0, json.Unmarshal(text, &pending))
	return pending.NodeID
}

// ofAdmission kills the admitting server at each failpoint hit after the join request. The join
// still completes, and uses its token once.
func (c *crashes) ofAdmission(t *testing.T) {
	tr := newTrace(t)
	f := startFast(t)
	f.admit(tr.env(), func(*member) {})
	hits := tr.hits(t)
	f.end()
	each(t, c.sample(t, hits), func(t *testing.T, at hit) {
		f := startFast(t)
		first := f.members[0]
		id, _ := create(t, f.kms(first))
		used := f.admit(at.kill(), func(m *member) {
			c.account(at, m.killedAt(at))
			first.env = []string{fastElections}
			first.launch()
			first.awaitReady()
		})
		joined := f.members[1]
		joined.env = []string{fastElections}
		joined.launch()
		joined.awaitReady()
		_, err := f.kms(joined).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &id})
		must(t, "DescribeKey through the node that has joined", 0, err)
		if n := f.memberCount(); n != 2 {
			t.Errorf("the cluster has %d members, want 2", n)
		}
		f.refuses(t, "a token that was used", used, first.cluster, "used")
		first.checkLeftovers()
		joined.checkLeftovers()
	})
}

// startFast is like startOne, with a node that elects itself quickly.
func startFast(t *testing.T) *deployment {
	t.Helper()
	f := newDeployment(t)
	first := f.newMember()
	first.env = []string{fastElections}
	f.readInit(first.run("init", "--json"))
	first.launch()
	first.awaitReady()
	return f
}

// admit restarts the first node with a failpoint that counts from now on, and joins a node while
// meanwhile runs. It returns the token.
func (f *deployment) admit(env string, meanwhile func(first *member)) string {
	t := f.t
	t.Helper()
	first, m := f.members[0], f.newMember()
	token := f.token()
	must(t, "stopping the first node", 0, first.Stop())
	first.arm(env)
	first.launch()
	first.awaitReady()
	first.fire()
	join := command("join", "--config", m.config, "--token", token, first.cluster)
	must(t, "starting to join", 0, join.Start())
	meanwhile(first)
	code, err := join.Wait(waitTimeout)
	if err != nil || code != 0 {
		join.Kill()
		t.Fatalf("joining exited with code %d, %v: %s", code, err, join.Tail())
	}
	return token
}
