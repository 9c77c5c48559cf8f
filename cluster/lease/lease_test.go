package lease_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

const second = time.Second

// at is a reading of clocks that agree.
func at(boot time.Duration) lease.Reading {
	return lease.Reading{Boot: boot, Wall: noon + boot.Milliseconds()}
}

// lead returns the first leader, of term 7, with the given other voters. The term started at since,
// with its first command at index 1000.
func lead(since time.Duration, peers ...string) *lease.Leader {
	members := map[string]bool{}
	for _, id := range peers {
		members[id] = true
	}
	l := lease.NewLeader(7, lease.NewNode(1, at(-10*second)), members, 1000, at(since))
	l.Confirm(at(since))
	return l
}

// A member is a follower that replies to Beats immediately.
type member struct {
	t       *testing.T
	l       *lease.Leader
	id      string
	inc     uint64
	applied uint64
	*lease.Node
}

func join(t *testing.T, l *lease.Leader, id string) *member {
	return &member{t, l, id, 1, 1000, lease.NewNode(1, at(-10*second))}
}

// beat lets the leader and the member exchange a Beat at now.
func (m *member) beat(now time.Duration) lease.Beat {
	m.t.Helper()
	m.l.Confirm(at(now))
	b, ok := m.l.Next(m.id, at(now))
	if !ok || !m.Take(b, 7, true, m.applied, at(now)) {
		m.t.Fatalf("the Beat %+v for %s does not count", b, m.id)
	}
	r := lease.Reply{Term: 7, Inc: m.inc, Now: at(now), Applied: m.applied, Acked: m.Acked(7, at(now))}
	r.Prior, r.AckedOthers = m.Prior(7, at(now))
	if counts, _ := m.l.Answer(m.id, b.Round, r, at(now)); !counts {
		m.t.Fatalf("the answer of %s does not count", m.id)
	}
	return b
}

// fault says why the member has no lease at now.
func (m *member) fault(now time.Duration) error {
	leases := m.Leases()
	return leases.Fault(at(now), m.applied)
}

func wantStable(t *testing.T, l *lease.Leader, now time.Duration, want uint64) lease.Progress {
	t.Helper()
	p := l.Advance(at(now))
	if p.Stable != want {
		t.Fatalf("stable at %v is %d, want %d", now, p.Stable, want)
	}
	return p
}

// The first reply earns the first lease. It expires two seconds, less 10%, after it was requested,
// and every later lease extends it.
func TestLeaseOfAMember(t *testing.T) {
	t.Parallel()
	l := lead(second, "b")
	b := join(t, l, "b")
	if got := b.beat(second).Grant; got.Length != 0 {
		t.Errorf("a lease for a member that has said nothing yet: %+v", got)
	}
	if err := b.fault(second); !errors.Is(err, lease.ErrNone) {
		t.Errorf("before the first lease: %v", err)
	}
	got := b.beat(1100 * time.Millisecond).Grant
	if want := (lease.Grant{Asked: at(second), Inc: 1, Length: 2 * second, Index: 1000}); got != want {
		t.Errorf("the first lease is %+v, want %+v", got, want)
	}
	for now, want := range map[time.Duration]error{second + 1800*time.Millisecond - 1: nil, second + 1800*time.Millisecond: lease.ErrExpired} {
		if err := b.fault(now); !errors.Is(err, want) {
			t.Errorf("at %v: %v, want %v", now, err, want)
		}
	}
	b.beat(1300 * time.Millisecond)
	if err := b.fault(1100*time.Millisecond + 1800*time.Millisecond - 1); err != nil {
		t.Errorf("renewed: %v", err)
	}
}

// A lease is invalid if either clock was set or stopped while the lease was running.
func TestClocksThatJump(t *testing.T) {
	t.Parallel()
	l := lease.Lease{Term: 7, Index: 5, Until: 3 * second, Since: at(second)}
	now := at(2 * second)
	for step, want := range map[time.Duration]error{0: nil, second: nil, -second: nil, second + time.Millisecond: lease.ErrClock, -second - time.Millisecond: lease.ErrClock} {
		moved := lease.Reading{Boot: now.Boot, Wall: now.Wall + step.Milliseconds()}
		if err := l.Fault(moved, 5); !errors.Is(err, want) {
			t.Errorf("the wall clock is off by %v: %v, want %v", step, err, want)
		}
	}
	if err := l.Fault(now, 4); !errors.Is(err, lease.ErrBehind) {
		t.Errorf("an index below the lease's: %v", err)
	}
}

// A write waits only for members that could otherwise serve without it.
func TestWritesWaitForLeases(t *testing.T) {
	t.Parallel()
	l := lead(second, "b", "c")
	b, c := join(t, l, "b"), join(t, l, "c")
	for _, m := range []*member{b, c} {
		m.beat(second)
		m.beat(second)
	}
	wantStable(t, l, second, 1000)
	l.Applied(1001, at(2*second))
	b.applied = 1001
	b.beat(2 * second)
	// c is silent: its lease lasts until 3 s on the leader's clock, and a tenth longer.
	if p := wantStable(t, l, 3200*time.Millisecond, 1000); p.Again != 3200*time.Millisecond+1 {
		t.Errorf("again at %v, want just after 3.2 s", p.Again)
	}
	if p := wantStable(t, l, 3200*time.Millisecond+1, 1001); !p.Moved || !slices.Equal(p.Late, []string{"c"}) {
		t.Errorf("progress %+v, want that c was waited for", p)
	}
	l.Applied(1002, at(4*second))
	b.applied = 1002
	b.beat(4 * second)
	if p := wantStable(t, l, 4*second, 1002); p.Late != nil {
		t.Errorf("waited again for %q", p.Late)
	}
	// c is back, but behind: it gets no lease before it has caught up.
	if g := c.beat(4 * second).Grant; g.Length != 0 {
		t.Errorf("a lease for a member that lags: %+v", g)
	}
	c.applied = 1002
	c.beat(4 * second)
	if g := c.beat(4 * second).Grant; g.Length == 0 {
		t.Error("no lease for a member that has caught up")
	}
}

// A member that answers and does not apply delays writes once, not each of them.
func TestMemberThatDoesNotApply(t *testing.T) {
	t.Parallel()
	l := lead(second, "b")
	b := join(t, l, "b")
	b.beat(second)
	b.beat(second)
	wantStable(t, l, second, 1000)
	l.Applied(1001, at(second))
	now := second
	for ; l.Advance(at(now)).Stable < 1001; now += 100 * time.Millisecond {
		b.beat(now)
	}
	if took := now - second; took > 2300*time.Millisecond {
		t.Errorf("the first write took %v", took)
	}
	for index := uint64(1002); index < 1010; index++ {
		l.Applied(index, at(now))
		b.beat(now)
		if began := now; index > 1002 {
			wantStable(t, l, now, index)
		} else {
			for ; l.Advance(at(now)).Stable < index; now += 100 * time.Millisecond {
				b.beat(now)
			}
			if now-began > second {
				t.Errorf("the second write took %v", now-began)
			}
		}
	}
}

func TestGoodbyeAndTheNextProcess(t *testing.T) {
	t.Parallel()
	l := lead(second, "b")
	b := join(t, l, "b")
	b.beat(second)
	b.beat(second)
	l.Applied(1001, at(second))
	l.Goodbye("b", 1, 7)
	wantStable(t, l, second, 1001)
	if g := b.beat(second).Grant; g.Length != 0 {
		t.Error("a lease for a process that said goodbye")
	}
	// The next process has applied nothing yet, regardless of what the previous one had applied.
	*b = *join(t, l, "b")
	b.inc, b.applied = 2, 100
	b.Node = lease.NewNode(2, at(second))
	b.beat(second)
	if g := b.beat(second).Grant; g.Length != 0 {
		t.Error("a lease for a process that lags by 900 entries")
	}
	b.applied = 1001
	b.beat(second)
	if g := b.beat(second).Grant; g.Length == 0 || g.Inc != 2 {
		t.Errorf("the next process gets %+v", g)
	}
	l.Goodbye("b", 1, 7) // late
	l.Applied(1002, at(second))
	wantStable(t, l, second, 1001)
}

// A new leader serves reads with the lease that it held as a follower, until its first
// acknowledgement at the latest. No quorum has confirmed its term here, so it gets no new lease.
func TestLeaderDropsItsOwnEarlierLease(t *testing.T) {
	t.Parallel()
	node := lease.NewNode(1, at(-10*second))
	node.Take(lease.Beat{Term: 6, Grant: lease.Grant{Asked: at(second), Inc: 1, Length: lease.Length}}, 6, true, 999, at(second))
	l := lease.NewLeader(7, node, map[string]bool{"b": true}, 1000, at(second))
	l.Confirm(at(second))
	wantStable(t, l, second, 0)
	if leases := node.Leases(); leases.Fault(at(second), 1000) != nil {
		t.Error("the lease did not outlast the election")
	}
	l.Goodbye("b", 1, 7)
	wantStable(t, l, second, 1000)
	if leases := node.Leases(); !errors.Is(leases.Fault(at(second), 1000), lease.ErrNone) {
		t.Errorf("after the first acknowledgement, the leader has %+v", leases)
	}
}

// What a process had applied says nothing about the next one: the leader may hear of an
// index from a member before it has applied it itself.
func TestNewProcessHasAppliedNothing(t *testing.T) {
	t.Parallel()
	l := lead(second, "b")
	b := join(t, l, "b")
	b.applied = 1001 // before the leader
	b.beat(second)
	b.beat(second)
	b.inc, b.applied, b.Node = 2, 1000, lease.NewNode(2, at(second))
	b.beat(second)
	b.beat(second)
	if err := b.fault(second); err != nil {
		t.Fatalf("the next process has no lease: %v", err)
	}
	l.Applied(1001, at(second))
	wantStable(t, l, second, 1000)
	b.applied = 1001
	b.beat(second)
	wantStable(t, l, second, 1001)
}

// A paused member is quiet once it confirms the revocation, or else when its lease expires.
func TestRevocation(t *testing.T) {
	t.Parallel()
	l := lead(second, "b", "c")
	b, c := join(t, l, "b"), join(t, l, "c")
	for _, m := range []*member{b, c} {
		m.beat(second)
		m.beat(second)
	}
	late, _ := l.Next("b", at(second)) // a lease on its way
	if late.Grant.Length == 0 {
		t.Fatal("no lease")
	}
	l.Pause("b")
	l.Pause("c")
	if got, want := l.Quiet("b", at(second)), 3200*time.Millisecond+1; got != want {
		t.Errorf("quiet at %v, want %v", got, want)
	}
	b.beat(second)
	if got := l.Quiet("b", at(second)); got != 0 {
		t.Errorf("quiet at %v after it was confirmed, want at once", got)
	}
	if err := b.fault(second); !errors.Is(err, lease.ErrNone) {
		t.Errorf("after the revocation: %v", err)
	}
	b.Take(late, 7, true, 1000, at(second))
	if err := b.fault(second); !errors.Is(err, lease.ErrNone) {
		t.Errorf("a revoked lease came late and counts: %v", err)
	}
	l.Resume("b")
	b.beat(second)
	if err := b.fault(second); err != nil {
		t.Errorf("after the pause: %v", err)
	}
}

// A new leader acknowledges nothing while any member may hold a lease from the previous leader.
func TestNewLeaderWaits(t *testing.T) {
	t.Parallel()
	l := lead(10*second, "b", "c")
	b := join(t, l, "b")
	b.Take(lease.Beat{Term: 6}, 6, true, 1000, at(9500*time.Millisecond))
	// c is dead. b confirmed the previous term at 9.5 s, and this node never did.
	b.beat(10 * second)
	if p := wantStable(t, l, 11700*time.Millisecond, 0); p.Again != 11700*time.Millisecond+1 {
		t.Errorf("again at %v, want 2.2 s after 9.5 s", p.Again)
	}
	wantStable(t, l, 11700*time.Millisecond+1, 1000)
	// Once all members have replied, there is nothing to wait for.
	l = lead(10*second, "b", "c")
	b, c := join(t, l, "b"), join(t, l, "c")
	for _, m := range []*member{b, c} {
		m.Take(lease.Beat{Term: 6}, 6, true, 1000, at(9500*time.Millisecond))
	}
	b.beat(10 * second)
	wantStable(t, l, 10*second, 0)
	c.beat(10 * second)
	wantStable(t, l, 10*second, 1000)
}

// Only the last leader's own lease is short. This node and b confirmed that leader's term at 9.5 s.
func TestNewLeaderWaitsLessForTheLastLeader(t *testing.T) {
	t.Parallel()
	const milli = time.Millisecond
	for name, tt := range map[string]struct {
		from  string // of the last term's Beats; c is silent
		other func(b *lease.Node)
		want  time.Duration
	}{
		"the last leader is silent": {"c", func(*lease.Node) {}, 10160 * milli},
		"another member is silent":  {"b", func(*lease.Node) {}, 11700 * milli},
		"an older release led":      {"", func(*lease.Node) {}, 11700 * milli},
		"the members have changed":  {"c", func(b *lease.Node) { b.Configured(at(9 * second)) }, 11200 * milli},
		"b confirmed a later term":  {"c", func(b *lease.Node) { b.Take(lease.Beat{Term: 6}, 6, true, 0, at(9600*milli)) }, 11800 * milli},
	} {
		t.Run(name, func(t *testing.T) {
			self, other := lease.NewNode(1, at(0)), lease.NewNode(1, at(0))
			for _, n := range []*lease.Node{self, other} {
				n.Take(lease.Beat{Term: 5, From: tt.from}, 5, true, 0, at(9500*milli))
			}
			tt.other(other)
			l := lease.NewLeader(7, self, map[string]bool{"b": true, "c": true}, 1000, at(10*second))
			(&member{t, l, "b", 1, 1000, other}).beat(10 * second)
			wantStable(t, l, tt.want, 0)
			wantStable(t, l, tt.want+1, 1000)
		})
	}
}

func TestAnswersThatDoNotCount(t *testing.T) {
	t.Parallel()
	l := lead(second, "b")
	beat, _ := l.Next("b", at(second))
	if counts, _ := l.Answer("b", beat.Round, lease.Reply{Term: 7, Inc: 5}, at(second)); !counts {
		t.Fatal("the right answer does not count")
	}
	for name, a := range map[string]struct {
		from  string
		round uint64
		reply lease.Reply
	}{
		"another term":       {"b", beat.Round, lease.Reply{Term: 8, Inc: 5}},
		"no term":            {"b", beat.Round, lease.Reply{Inc: 5}},
		"another round":      {"b", beat.Round + 1, lease.Reply{Term: 7, Inc: 5}},
		"an earlier process": {"b", beat.Round, lease.Reply{Term: 7, Inc: 4}},
		"a stranger":         {"x", beat.Round, lease.Reply{Term: 7, Inc: 5}},
	} {
		if counts, _ := l.Answer(a.from, a.round, a.reply, at(second)); counts {
			t.Errorf("%s: the answer counts", name)
		}
	}
	if _, ok := l.Next("x", at(second)); ok {
		t.Error("a Beat for a stranger")
	}
	n := lease.NewNode(1, at(0))
	for name, term := range map[string]uint64{"an older term": 8, "a newer term": 6} {
		if n.Take(lease.Beat{Term: 7}, term, true, 0, at(0)) {
			t.Errorf("a Beat of %s counts", name)
		}
	}
	if n.Take(lease.Beat{Term: 7}, 7, false, 0, at(0)) {
		t.Error("a Beat counts that is not the leader's")
	}
}

// Without leases, writes wait for no member, and a leader answers a ReadIndex request only after a
// majority has confirmed its term since the request.
func TestLeasesOff(t *testing.T) {
	t.Parallel()
	l := lead(second, "b", "c")
	l.SetOff(true)
	b := join(t, l, "b")
	if beat := b.beat(3 * second); !beat.Wait {
		t.Error("a member need not answer at once although a write waits for it")
	}
	wantStable(t, l, 3*second, 1000)
	if beat := b.beat(3 * second); beat.Grant.Length != 0 || beat.Wait {
		t.Errorf("the Beat is %+v", beat)
	}
	if l.Leads(at(3*second+1), at(3*second+1)) {
		t.Error("the leader vouches without a majority")
	}
	b.beat(3*second + 2)
	if !l.Leads(at(3*second+1), at(3*second+2)) {
		t.Error("the leader does not vouch with a majority")
	}
	single := lead(second)
	single.SetOff(true)
	single.Confirm(at(9 * second))
	if !single.Leads(at(9*second), at(9*second)) {
		t.Error("a leader that votes alone does not vouch")
	}
}
