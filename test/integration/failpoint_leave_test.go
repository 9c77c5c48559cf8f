//go:build failpoint

package integration_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// ofLeave kills a leaving member at each failpoint hit after the command. It either remains a
// member, or refuses to start and keeps no keys.
func (c *crashes) ofLeave(t *testing.T) {
	tm, tr := newTemplate(t), newTrace(t)
	f := tm.clone(t)
	f.members[1].arm(tr.env())
	f.startTwo()
	f.ok(f.members[1].local("leave", "--yes"))
	if code, err := f.members[1].Wait(waitTimeout); err != nil || code != 0 {
		t.Fatalf("the member that leaves exited with code %d, %v\n%s", code, err, f.members[1].Tail())
	}
	f.end()
	each(t, c.sample(t, tr.hits(t)), func(t *testing.T, at hit) {
		f := tm.clone(t)
		m := f.members[1]
		m.arm(at.kill())
		f.startTwo()
		leave := m.startLeaving()
		c.account(at, m.killedAt(at))
		if _, err := leave.Wait(commandTimeout); err != nil {
			t.Error(err)
		}
		m.env = []string{fastElections}
		m.restartAndLeave()
		poll(t, pollInterval, "one running member and one dead", func() bool { return len(f.list()) == 2 })
		f.members[0].checkKeys([]string{tm.key})
		create(t, f.kms(f.members[0]))
	})
}

// ofLeaderDuringLeave kills the leader at each failpoint hit while a member is leaving. Whatever the
// response was, the member has either left, or is still a member and can leave.
func (c *crashes) ofLeaderDuringLeave(t *testing.T) {
	tm, tr := newTemplate(t), newTrace(t)
	f := tm.clone(t)
	f.members[0].arm(tr.env())
	f.startTwo()
	f.members[1].leave()
	f.end()
	each(t, c.sample(t, distinctHits(tr.hits(t))), func(t *testing.T, at hit) {
		f := tm.clone(t)
		lead, m := f.members[0], f.members[1]
		lead.arm(at.kill())
		f.startTwo()
		leave := m.startLeaving()
		c.account(at, lead.killedAt(at))
		lead.env = []string{fastElections}
		lead.launch()
		lead.awaitReady()
		if _, err := leave.Wait(commandTimeout); err != nil {
			t.Error(err)
		}
		m.finishLeaving()
		poll(t, pollInterval, "one running member and one dead", func() bool { return len(f.list()) == 2 })
		lead.checkKeys([]string{tm.key})
		create(t, f.kms(lead))
	})
}

// startLeaving begins to leave. The response may be lost.
func (m *member) startLeaving() *process {
	m.f.t.Helper()
	p := command("leave", "--yes")
	setenv("KMSD_CONFIG=" + m.config)(p)
	must(m.f.t, "starting to leave", 0, p.Start())
	return p
}

// restartAndLeave starts a member that was interrupted while leaving. It leaves now, unless it has
// already left or learns that it has.
func (m *member) restartAndLeave() {
	m.f.t.Helper()
	m.launch()
	m.finishLeaving()
}

// finishLeaving waits until a member is serving and then makes it leave, or until it has exited
// because it has already left.
func (m *member) finishLeaving() {
	t := m.f.t
	t.Helper()
	if m.awaitReadyOrExit() {
		m.leave()
		return
	}
	if code, err := m.Wait(launcher.ExitTimeout); err != nil || code != 0 && code != codeNotConfigured {
		t.Errorf("%s exited with code %d, %v\n%s", m.name, code, err, m.Tail())
	}
	m.mustNotStart()
}
