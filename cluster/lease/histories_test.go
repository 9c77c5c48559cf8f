package lease_test

import (
	"math"
	"testing"
)

// A history is a scripted run for a bug that random faults rarely find. It shows no violation
// unless its mutant (mutants_test.go) is applied. No message is lost, only the script starts
// elections, clocks are accurate unless the script says otherwise, and node 0 is the first leader.
type history struct {
	name   string
	voters int
	script func(*sim)
}

var histories = []history{
	{
		// Node 2's last confirmation is old, and node 0 has its majority with only node 1. Then 3
		// and 4, which have confirmed nothing, become voters, and {2,3,4} elect a leader without
		// any of {0,1}.
		"new-configuration", 3, func(s *sim) {
			a := s.nodes[0]
			s.at(1000, func() { s.cutBetween(heartbeatChan, 1<<0, 1<<2|1<<3|1<<4) })
			for i, x := range []int{3, 4} {
				s.at(1780+float64(i)*80, func() {
					next := *a.latestCfg()
					next.voters |= 1 << x
					next.members |= 1 << x
					a.appendEntry(&next)
					a.sendLog()
				})
			}
			s.at(2000, func() {
				s.cutBetween(heartbeatChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.cutBetween(raftChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.nodes[4].campaign()
			})
		},
	},
	{
		// Only node 4 hears the old leader, then {2,3,4} elect node 2. Node 1 answers it
		// while its own Raft is still in the old term, and confirms that to the old leader
		// again, whose majority is then {0,1,4}.
		"old-term", 5, func(s *sim) {
			s.at(1000, func() { s.cutBetween(heartbeatChan, 1<<0, 1<<1|1<<2|1<<3) })
			s.at(1600, func() {
				s.cutBetween(heartbeatChan, 1<<0, 1<<4)
				s.cutBetween(raftChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.nodes[2].campaign()
			})
			s.at(1800, func() {
				s.cutUntil[heartbeatChan][0][1], s.cutUntil[heartbeatChan][1][0] = 0, 0
				s.cutBetween(heartbeatChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
			})
		},
	},
	{
		// Voter 1 confirmed last, restarts at once, and elects node 2, whose own last
		// confirmation is older.
		"restart", 3, func(s *sim) {
			s.at(1000, func() { s.cutBetween(heartbeatChan, 1<<0, 1<<2) })
			s.at(1800, func() {
				s.crash(s.nodes[1], 5)
				s.cutBetween(heartbeatChan, 1<<0, 1<<1|1<<2)
				s.cutBetween(raftChan, 1<<0, 1<<1|1<<2)
			})
			s.at(1900, func() { s.nodes[2].campaign() })
		},
	},
	{
		// Node 0 grants to node 1 until its quorum is as old as allowed. Both clocks are
		// slow, the new leader's is fast, and it is elected right after that quorum.
		"scaled-margin", 5, func(s *sim) {
			s.nodes[0].rate, s.nodes[1].rate, s.nodes[2].rate = 0.905, 0.905, 1.095
			s.at(1830, func() {
				s.cutBetween(heartbeatChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.cutBetween(raftChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.nodes[2].campaign()
			})
		},
	},
	{
		// Nodes 3 and 4 confirmed last, and node 2's first Beat that reaches them waits in their
		// queues. Node 1 has a slow clock and still serves.
		"slow-answer", 5, func(s *sim) {
			s.nodes[0].rate, s.nodes[1].rate = 0.905, 0.905
			s.at(1000, func() { s.cutBetween(heartbeatChan, 1<<0, 1<<2) })
			s.at(1830, func() {
				s.cutBetween(heartbeatChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.cutBetween(raftChan, 1<<0|1<<1, 1<<2|1<<3|1<<4)
				s.nodes[2].campaign()
			})
			for _, voter := range []int{3, 4} {
				s.at(1830, func() { s.cut(heartbeatChan, 2, voter, 400) })
				s.at(2300, func() { s.pause(s.nodes[voter], 480) })
			}
		},
	},
	{
		// Node 0 is cut off just after the others elected node 1, which then removes it
		// from the cluster: node 0 still has a lease of its own.
		"early-removal", 3, func(s *sim) {
			s.at(1800, func() {
				s.cutBetween(heartbeatChan, 1<<0, 1<<1|1<<2)
				s.cutBetween(raftChan, 1<<0, 1<<1|1<<2)
				s.nodes[1].campaign()
			})
			s.at(1900, func() {
				s.nodes[1].target = 0
				s.cfgWishes = 1
			})
		},
	},
	{
		// Node 1 stops, and its goodbye is delayed. Meanwhile it restarts, leads and is
		// partitioned, and the others elect node 2, which receives the goodbye.
		"late-goodbye", 3, func(s *sim) {
			s.at(1000, func() { s.crash(s.nodes[1], 5) })
			s.at(1100, func() { s.nodes[1].campaign() })
			s.at(2500, func() {
				s.cutBetween(heartbeatChan, 1<<1, 1<<0|1<<2|1<<3|1<<4)
				s.cutBetween(raftChan, 1<<1, 1<<0|1<<2|1<<3|1<<4)
				s.nodes[2].campaign()
			})
			s.at(2600, func() { s.nodes[2].led.Goodbye(name(1), 1, 1) })
		},
	},
}

func (s *sim) cutBetween(ch int, a, b uint64) {
	for i := range s.nodes {
		for j := range s.nodes {
			if a>>i&1 == 1 && b>>j&1 == 1 {
				s.cutUntil[ch][i][j], s.cutUntil[ch][j][i] = math.Inf(1), math.Inf(1)
			}
		}
	}
}

// TestHistories plays the scripts.
func TestHistories(t *testing.T) {
	t.Parallel()
	for _, h := range histories {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			p := params{voters: h.voters, spare: 5 - h.voters, election: 1e9, tickEvery: 10, membership: true}
			s := newSim(p, 1)
			var write, probe func()
			write = func() { s.write(); s.at(s.now+20, write) }
			probe = func() { s.check("probe"); s.at(s.now+1, probe) }
			s.at(1, func() { s.nodes[0].campaign() })
			s.at(200, write)
			s.at(200, probe)
			h.script(s)
			s.run(8000)
			if s.violation != "" {
				t.Fatal(s.violation)
			}
			if s.acks < 50 || s.elections < 2 || s.served < 1000 {
				t.Errorf("%d writes, %d elections, %d reads: not what the script means", s.acks, s.elections, s.served)
			}
		})
	}
}
