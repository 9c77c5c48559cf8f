package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The exit codes that the tests look at.
const (
	codeUsage         = 2
	codeRefused       = 3 // by the cluster
	codeUndecodable   = 70
	codeRestart       = 75
	codeNotConfigured = 78
)

// TestMembersJoinAndLeave lets a fourth node join, a follower leave and the leader
// leave, while all nodes are written to and read from.
func TestMembersJoinAndLeave(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	tr := f.startTraffic()

	f.join(f.token())
	tr.use(f.alive()...)
	tr.awaitMore(20)

	f.followers(f.leader())[0].leave()
	tr.awaitMore(20)
	f.awaitVoters(3) // the fourth node replaces the one that left

	f.leader().leave()
	tr.awaitMore(20)
	tr.use(f.alive()...)
	tr.awaitMore(10)
	poll(t, pollInterval, "two members", func() bool { return len(f.list()) == 2 })
	tr.check()
}

// leave makes a member leave. Its process exits, and its keys and log are removed. On a busy
// machine the request may rightly be refused because other members do not respond, so it is
// retried.
func (m *member) leave() {
	t := m.f.t
	t.Helper()
	poll(t, pollInterval, m.name+" to be allowed to leave", func() bool {
		r := m.local("leave", "--yes")
		switch {
		case !m.runs(): // it has left; the response came late
		case refusedForNow(r):
			t.Logf("%s stays for now: %s", m.name, r.stderr)
			return false
		default:
			m.f.ok(r)
		}
		return true
	})
	if code, err := m.Wait(launcher.ExitTimeout); code != 0 || err != nil {
		t.Fatalf("%s left and exited with code %d, %v\n%s", m.name, code, err, m.Tail())
	}
	if err := m.Raced(); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"seal", "tls", "raft", "gossip.keys"} {
		if _, err := os.Stat(filepath.Join(m.data, name)); !os.IsNotExist(err) {
			t.Errorf("%s left, but %s is there: %v", m.name, name, err)
		}
	}
	m.mustNotStart()
}

// refusedForNow reports whether a removal was refused because of members that do not
// answer.
func refusedForNow(r result) bool {
	return r.code == codeRefused && strings.Contains(r.stderr, "Nothing was changed")
}

// remove removes another member. It retries like leave.
func (m *member) remove(other *member) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, other.name+" to be removed", func() bool {
		r := m.admin("remove-peer", "--yes", other.name)
		if refusedForNow(r) {
			m.f.t.Logf("%s stays for now: %s", other.name, r.stderr)
			return false
		}
		m.f.ok(r)
		return true
	})
}

// mustNotStart checks that a former member's directory is marked as such and cannot be started.
func (m *member) mustNotStart() {
	t := m.f.t
	t.Helper()
	if _, err := os.Stat(filepath.Join(m.data, "REMOVED")); err != nil {
		t.Errorf("%s: %v", m.name, err)
	}
	r := m.run("server")
	if r.code != codeNotConfigured || !strings.Contains(r.stderr, "removed from its cluster") {
		t.Errorf("starting %s again: code %d, want %d: %s", m.name, r.code, codeNotConfigured, r.stderr)
	}
}

// TestRemovedMember removes a dead node. Neither its directory nor a copy of it can be used
// afterward, and a replacement node can join.
func TestRemovedMember(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, false)
	tr := f.startTraffic()
	leader := f.leader()
	dead := f.followers(leader)[0]
	dead.crash()
	before := filepath.Join(f.dir, "before")
	text, err := exec.Command("cp", "-a", dead.data, before).CombinedOutput()
	must(t, "copying the directory: "+string(text), 0, err)
	stolen := f.steal(dead).PeerCredentials()
	leader.admits("a member that was not removed", stolen)

	leader.remove(dead)
	for _, m := range f.alive() {
		m.refuses("a node that was removed", stolen)
	}
	if slices.ContainsFunc(f.list(), func(m listed) bool { return m.MemberID == dead.id }) {
		t.Error("the node that was removed is listed")
	}
	if r := leader.admin("remove-peer", "--yes", "0b9c1f0e-1111-4a4a-8b8b-000000000001"); r.code != codeRefused {
		t.Errorf("removing a node that never was: code %d, want %d: %s", r.code, codeRefused, r.stderr)
	}
	leader.awaitRotation()

	dead.mustExit()
	must(t, "restoring the directory", 0, os.RemoveAll(dead.data))
	must(t, "restoring the directory", 0, os.Rename(before, dead.data))
	dead.mustExit() // as it was before the removal
	must(t, "wiping the directory", 0, os.RemoveAll(dead.data))
	f.ok(dead.run("join", "--token", f.token(), leader.cluster))
	dead.launch()
	dead.awaitReady()
	if id := dead.status().NodeID; id == dead.id {
		t.Error("the node that rejoined has the id of the one that was removed")
	} else {
		dead.id = id
	}
	tr.awaitMore(20)
	tr.check()
}

// mustExit starts a removed node, which must learn of its removal and exit.
func (m *member) mustExit() {
	t := m.f.t
	t.Helper()
	m.launch()
	if code, err := m.Wait(waitTimeout); err != nil || code != 0 {
		t.Fatalf("%s, which was removed, exited with code %d, %v; want 0\n%s", m.name, code, err, m.Tail())
	}
	if err := m.Raced(); err != nil {
		t.Error(err)
	}
	m.mustNotStart()
}

// TestLastMemberStays refuses to let the only node leave or be removed.
func TestLastMemberStays(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	only := f.members[0]
	if r := only.local("leave", "--yes"); r.code != codeRefused {
		t.Errorf("leaving: code %d, want %d: %s", r.code, codeRefused, r.stderr)
	}
	if r := only.admin("remove-peer", "--yes", only.id); r.code != codeRefused {
		t.Errorf("removing the only node: code %d, want %d: %s", r.code, codeRefused, r.stderr)
	}
	only.awaitReady()
	create(t, f.kms(only))
}
