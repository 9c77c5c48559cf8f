package lease_test

import "github.com/kmsd/kmsd/cluster/lease"

func (s *sim) cut(ch, a, b int, d float64) {
	s.cutUntil[ch][a][b] = max(s.cutUntil[ch][a][b], s.now+d)
}

// linkChurn changes, for up to a second, which nodes receive the leader's Beats, and sometimes
// makes another node campaign among a subset of the nodes. How long a new leader must wait depends
// on which voters confirmed last, and other faults vary that too little.
func (s *sim) linkChurn() {
	share := s.rnd.Float64()
	for a := range s.nodes {
		for b := range s.nodes {
			if s.rnd.Float64() < share {
				s.cut(heartbeatChan, a, b, s.rnd.Float64()*length)
			} else {
				s.cutUntil[heartbeatChan][a][b] = 0
			}
		}
	}
	if s.p.membership && s.rnd.Intn(4) == 0 {
		s.cfgWishes = 1 + s.rnd.Intn(4)
	}
	if s.rnd.Intn(3) > 0 {
		return
	}
	s.split(s.rnd.Float64()*1500, raftChan)
	m := s.nodes[s.rnd.Intn(len(s.nodes))]
	if m.running() && m.role != leader && m.latestCfg().voter(m.id) {
		m.campaign()
	}
}

// split partitions the network in two, for up to d on each link.
func (s *sim) split(d float64, channels ...int) {
	side := s.rnd.Intn(1 << len(s.nodes))
	for a := range s.nodes {
		for b := range s.nodes {
			if side>>a&1 != side>>b&1 {
				for _, ch := range channels {
					s.cut(ch, a, b, d)
				}
			}
		}
	}
}

// victim returns a random node, usually a leader.
func (s *sim) victim() *node {
	n := s.nodes[s.rnd.Intn(len(s.nodes))]
	if s.rnd.Float64() < 0.6 {
		for _, m := range s.nodes {
			if m.role == leader {
				n = m
			}
		}
	}
	return n
}

func (s *sim) randomFault() {
	if s.rnd.Float64() < s.p.churn {
		s.linkChurn()
		return
	}
	n, d := s.victim(), s.rnd.Float64()*2*length
	kinds := 9
	if s.p.membership {
		kinds = 12
	}
	switch s.rnd.Intn(kinds) {
	case 0:
		s.pause(n, d)
	case 1:
		end := s.crash
		if s.rnd.Intn(2) == 0 {
			end = s.stop
		}
		end(n, d/4)
	case 2: // several crash at once, restart soon
		for _, m := range s.nodes {
			if s.rnd.Float64() < 0.7 {
				s.crash(m, s.rnd.Float64()*200)
			}
		}
	case 3, 4, 5:
		s.isolate(n, d)
	case 6:
		s.split(d, raftChan, heartbeatChan)
	case 7: // a transfer of leadership: another node campaigns now
		m := s.nodes[(n.id+1)%len(s.nodes)]
		if m.running() && m.role != leader && m.latestCfg().voter(m.id) {
			m.campaign()
		}
	case 8: // each link of each channel independently
		share := s.rnd.Float64() * 0.6
		for a := range s.nodes {
			for b := range s.nodes {
				for ch := range s.cutUntil {
					if s.rnd.Float64() < share {
						s.cut(ch, a, b, s.rnd.Float64()*d)
					}
				}
			}
		}
	case 9:
		s.restoreWishes = 1
	default:
		s.cfgWishes = 1 + s.rnd.Intn(4)
	}
}

// isolate cuts a node off: wholly, in one direction of each link, or on some links of
// one channel.
func (s *sim) isolate(n *node, d float64) {
	kind, only := s.rnd.Intn(3), s.rnd.Intn(2)
	for j := range s.nodes {
		side := s.rnd.Intn(2) == 0
		for ch := range s.cutUntil {
			switch {
			case kind == 0 || kind == 2 && ch == only && side:
				s.cut(ch, n.id, j, d)
				s.cut(ch, j, n.id, d)
			case kind == 1 && side:
				s.cut(ch, n.id, j, d)
			case kind == 1:
				s.cut(ch, j, n.id, d)
			}
		}
	}
}

// pause is SIGSTOP: the clock runs on and messages queue up.
func (s *sim) pause(n *node, d float64) {
	n.pausedUntil = max(n.pausedUntil, s.now+d)
	s.at(s.now+d, func() {
		if !n.running() {
			return
		}
		backlog := n.backlog
		n.backlog = nil
		if s.rnd.Intn(2) == 0 {
			s.check("resumed, before the backlog")
		}
		for _, f := range backlog {
			n.deliver(f)
			s.check("resumed")
		}
	})
}

// stop shuts a process down gracefully: it stops serving and tells the leader.
func (s *sim) stop(n *node, d float64) {
	inc, term := uint64(n.inc), uint64(n.term)
	for _, l := range s.nodes {
		s.send(heartbeatChan, n.id, l.id, func() {
			if l.led != nil {
				l.led.Goodbye(name(n.id), inc, term)
				l.advance()
			}
		})
	}
	s.crash(n, d)
}

// crash is kill -9 with a later restart. Sometimes the machine reboots, which resets its boot
// clock.
func (s *sim) crash(n *node, d float64) {
	if n.down {
		return
	}
	n.down, n.restoring = true, false
	n.backlog = nil
	n.becomeFollower(n.term)
	s.at(s.now+d, func() {
		if s.rnd.Intn(3) == 0 {
			n.offset = s.rnd.Float64() * 1e6
		}
		n.start()
	})
}

// start is the start of a process: all volatile state is empty.
func (n *node) start() {
	n.inc++
	n.down, n.pausedUntil, n.backlog = false, 0, nil
	n.lease = lease.NewNode(uint64(n.inc), n.reading())
	n.becomeFollower(n.term)
	n.commit, n.applied = 0, 0
	n.noticed = *n.latestCfg()
	n.lastContact = n.local()
	n.timer = n.local() + n.randomTimeout()
}
