package lease_test

import (
	"fmt"
	"math"
	"math/rand"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

// A sim is a cluster in virtual time: a small Raft, nodes that run the real lease.Node
// and lease.Leader, clocks of different rates, and faults. The replicated state is one
// register whose value is the index of the log entry that wrote it, so that reading means
// returning what the node has applied. At each acknowledgement and at random moments it is
// checked that a node returns nothing older than anyone returned before, and the invariants
// of DESIGN.md:
//
//	I1  a node that may serve has applied every acknowledged write
//	I2  a majority has confirmed the term of its lease at most Length ago
//	I3  it is a member of the committed configuration
//	I4  a leader acknowledges when no lease of an earlier term is left
//
// Times are milliseconds. sim.now is real time, which no node can see.
type sim struct {
	p        params
	rnd      *rand.Rand
	now      float64
	queue    eventQueue
	seq      int
	nodes    []*node
	firstCfg *config
	cutUntil [2][][]float64 // by channel, sender, receiver

	cfgWishes, restoreWishes int // changes that an operator asked for

	maxAcked, maxReturned int
	violation             string

	acks, elections, cfgChanges, restores, reads, served, blocked, asked int

	lastElectedAt float64
	onAck         func(*node, int)
}

// params are the parameters of one simulation.
type params struct {
	voters, spare   int     // voters at the start; further nodes, of which the first is a member
	drift           float64 // each clock runs at a rate in [1-drift, 1+drift]
	election        float64 // Raft's heartbeat and election timeout
	tickEvery       float64
	loss, late      float64 // probability that a message is lost, or up to 6 s late
	membership      bool    // members and the state are changed, too
	writeGap        float64 // mean time between writes
	quietGap        float64 // longest pause of writes
	faultMin, fault float64 // a fault every faultMin + [0,fault) ms; 0: none
	churn           float64 // probability that a fault is linkChurn
	off             bool    // no leases: every read asks the leader
}

// drift is the largest error in a clock's rate that leases must tolerate. Two clocks differ by up
// to 2 × 9.5%, and each side's margin covers its own share.
const drift = 0.095

func defaultParams() params {
	return params{
		voters: 3, spare: 2, drift: drift, election: 300, tickEvery: 50, loss: 0.02, late: 0.02, membership: true,
		writeGap: 100, quietGap: 3000, faultMin: 200, fault: 3000,
	}
}

type event struct {
	at  float64
	seq int
	run func()
}

func (e *event) before(f *event) bool { return e.at < f.at || e.at == f.at && e.seq < f.seq }

// An eventQueue is a binary heap. container/heap would cost an allocation for each event.
type eventQueue []event

func (q *eventQueue) push(e event) {
	h := append(*q, e)
	i := len(h) - 1
	for i > 0 && e.before(&h[(i-1)/2]) {
		h[i] = h[(i-1)/2]
		i = (i - 1) / 2
	}
	h[i] = e
	*q = h
}

func (q *eventQueue) pop() event {
	h := *q
	first, last := h[0], h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	*q = h
	if len(h) == 0 {
		return first
	}
	i := 0
	for {
		c := 2*i + 1
		if c+1 < len(h) && h[c+1].before(&h[c]) {
			c++
		}
		if c >= len(h) || !h[c].before(&last) {
			break
		}
		h[i] = h[c]
		i = c
	}
	h[i] = last
	return first
}

func (s *sim) at(t float64, f func()) {
	s.seq++
	s.queue.push(event{t, s.seq, f})
}

// Raft and Beats use different connections: one may work without the other.
const (
	raftChan = iota
	heartbeatChan
)

func (s *sim) send(ch, from, to int, f func()) {
	if s.now < s.cutUntil[ch][from][to] || s.rnd.Float64() < s.p.loss {
		return
	}
	d := 0.2 + s.rnd.ExpFloat64()*2
	if s.rnd.Float64() < s.p.late {
		d += s.rnd.Float64() * 6000
	}
	s.at(s.now+d, func() { s.nodes[to].deliver(f) })
}

// check lets every node read by its lease and looks for a violation.
func (s *sim) check(where string) {
	for _, n := range s.nodes {
		s.reads++
		if n.running() && n.mayServe() {
			s.checkLease(where, n)
			s.read(where, n, s.maxAcked, s.maxReturned)
		} else if n.running() && (s.p.off || s.rnd.Intn(8) == 0) && s.rnd.Intn(8) == 0 {
			n.ask()
		}
	}
}

// checkLease asserts I2 and I3 of a node that may serve.
func (s *sim) checkLease(where string, n *node) {
	cfg, commit := s.firstCfg, 0
	for _, m := range s.nodes {
		if m.commit > commit {
			cfg, commit = m.committedCfg(), m.commit
		}
	}
	if !cfg.member(n.id) {
		s.violate("t=%.1f %s: node %d serves version %d and is no member", s.now, where, n.id, n.applied)
	}
	if s.p.membership {
		return // the majority that backs the lease then depends on when it was granted
	}
	for _, l := range n.lease.Leases() {
		confirmed := 0
		for _, m := range s.nodes {
			if cfg.voter(m.id) && m.confirmed[l.Term] >= s.now-length {
				confirmed++
			}
		}
		if l.Fault(n.reading(), uint64(n.applied)) == nil && 2*confirmed <= s.p.voters {
			s.violate("t=%.1f %s: node %d serves version %d by a lease that only %d voters back", s.now, where, n.id, n.applied, confirmed)
		}
	}
}

// checkTerms asserts I4 when the leader of a term acknowledges.
func (s *sim) checkTerms(leader *node) {
	for _, n := range s.nodes {
		for _, l := range n.lease.Leases() {
			if n.running() && l.Term < uint64(leader.term) && l.Fault(n.reading(), uint64(n.applied)) == nil {
				s.violate("t=%.1f ack: node %d serves version %d by a lease of term %d in term %d", s.now, n.id, n.applied, l.Term, leader.term)
			}
		}
	}
}

// read has a node return its value, which must not be older than what was acknowledged
// and returned when the read began.
func (s *sim) read(where string, n *node, acked, returned int) {
	if n.applied < acked {
		s.fail(where, n, "acknowledged", acked)
	}
	if uint64(n.applied) > n.lease.Stable() {
		s.blocked++ // the newest record waits for stable
		return
	}
	s.served++
	if n.applied < returned {
		s.fail(where, n, "returned elsewhere before", returned)
	}
	s.maxReturned = max(s.maxReturned, n.applied)
}

func (s *sim) fail(where string, n *node, what string, index int) {
	s.violate("t=%.1f %s: node %d (role %d, term %d) serves version %d, but %d was %s",
		s.now, where, n.id, n.role, n.term, n.applied, index, what)
}

// violate notes the first violation.
func (s *sim) violate(format string, args ...any) {
	if s.violation == "" {
		s.violation = fmt.Sprintf(format, args...)
	}
}

func newSim(p params, seed int64) *sim {
	s := &sim{p: p, rnd: rand.New(rand.NewSource(seed))}
	total := p.voters + p.spare
	s.firstCfg = &config{voters: 1<<p.voters - 1, members: 1<<p.voters - 1}
	if p.spare > 0 {
		s.firstCfg.members |= 1 << p.voters
	}
	for ch := range s.cutUntil {
		for range total {
			s.cutUntil[ch] = append(s.cutUntil[ch], make([]float64, total))
		}
	}
	for i := range total {
		n := &node{s: s, id: i, votedFor: -1, confirmed: map[uint64]float64{}, offset: s.rnd.Float64() * 1e6}
		switch s.rnd.Intn(4) { // the extremes matter most
		case 0:
			n.rate = 1 - p.drift
		case 1:
			n.rate = 1 + p.drift
		default:
			n.rate = 1 + (s.rnd.Float64()*2-1)*p.drift
		}
		s.nodes = append(s.nodes, n)
	}
	for _, n := range s.nodes {
		n.start()
		var tick func()
		tick = func() {
			if n.running() {
				n.tick()
			}
			s.at(s.now+p.tickEvery*(0.8+0.4*s.rnd.Float64()), tick)
		}
		s.at(s.rnd.Float64()*p.tickEvery, tick)
	}
	return s
}

func (s *sim) run(until float64) {
	for len(s.queue) > 0 && s.now < until && s.violation == "" {
		e := s.queue.pop()
		s.now = e.at
		e.run()
	}
}

// write sends a client write to every node that considers itself the leader.
func (s *sim) write() {
	for _, n := range s.nodes {
		if n.role == leader && n.led != nil && n.running() {
			n.appendEntry(nil)
			n.sendLog()
			n.advanceCommit()
		}
	}
}

// runSafety is one run with writes, reads and all faults.
func runSafety(p params, seed int64, dur float64) *sim {
	s := newSim(p, seed)
	var write, probe, fault func()
	write = func() {
		s.write()
		d := s.rnd.Float64() * 2 * p.writeGap
		if s.rnd.Float64() < 0.05 {
			d = s.rnd.Float64() * p.quietGap
		}
		s.at(s.now+d, write)
	}
	probe = func() { s.check("probe"); s.at(s.now+s.rnd.Float64()*10, probe) }
	fault = func() {
		s.randomFault()
		for s.rnd.Float64() < 0.3 { // often in pairs
			s.randomFault()
		}
		s.at(s.now+p.faultMin+s.rnd.Float64()*p.fault, fault)
	}
	s.at(500, write)
	s.at(500, probe)
	s.at(1500, fault)
	s.run(dur)
	return s
}

var never = math.Inf(-1)

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// These are the protocol's constants in milliseconds.
var (
	length = ms(lease.Length)
	every  = ms(lease.Every)
	hold   = ms(lease.Hold)
)
