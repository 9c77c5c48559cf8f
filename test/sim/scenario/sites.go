package main

import (
	"slices"
	"time"

	"github.com/kmsd/kmsd/test/sim/simnet"
)

// fullSize returns the number of members, including the non-voter.
func (s settings) fullSize() int {
	if s.sites == 2 {
		return s.size + 1
	}
	return s.size
}

func voters(machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return m.nonVoter })
}

// place chooses a new machine's site.
func (m *machine) place() {
	w := m.world
	switch {
	case w.sites == 3:
		m.site = slices.MinFunc([]string{"east", "west", "north"}, func(a, b string) int { return len(w.inSite(a)) - len(w.inSite(b)) })
	case w.sites == 2 && len(voters(w.members)) >= w.size:
		m.site, m.nonVoter = "west", true
	case w.sites == 2:
		m.site = "east"
	}
	for _, other := range w.machines {
		if other.site != m.site {
			w.net.SetDelay(m.host, other.host, w.roundTrip/2)
		}
	}
}

func (w *world) inSite(site string) []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.retired || m.site != site })
}

func (w *world) outside(site string) []*machine {
	return slices.DeleteFunc(w.others(nil), func(m *machine) bool { return m.site == site })
}

func cutSite(w *world, m *machine) {
	if w.sites > 0 {
		w.injected("site cut off", "%v", w.inSite(m.site))
		w.setLinksBetween(w.inSite(m.site), w.outside(m.site), simnet.Link{Cut: true})
	}
}

// powerFailureInSite lasts until repair.
func powerFailureInSite(w *world, m *machine) {
	if w.sites > 0 {
		w.injected("power failure in a site", "%v", w.inSite(m.site))
		for _, other := range w.inSite(m.site) {
			other.held = true
			other.cutPower()
		}
	}
}

// siteAccidents returns the accidents that suit the run's settings.
func (w *world) siteAccidents() []func(*world) {
	list := []func(*world){quorumOutage, flappingMember}
	if w.staleReads > 0 {
		list = append(list, quorumOutage, quorumOutage)
	}
	if w.sites > 0 {
		list = append(list, loseSite)
	}
	if w.sites == 2 {
		list = append(list, slices.Repeat([]func(*world){func(w *world) { w.operator.begin(takeOver) }}, 3)...)
	}
	return list
}

// loseSite requires service without a site that has a minority of the voters.
func loseSite(w *world) {
	for _, m := range append([]*machine{w.victim()}, w.members...) {
		if 2*len(voters(w.outside(m.site))) > w.size {
			pick(cutSite, powerFailureInSite)(w, m)
			for _, other := range w.outside(m.site) {
				w.requireService(other, m)
			}
			return
		}
	}
}

// flappingMember cuts a follower off again and again. That may stall writes only twice.
func flappingMember(w *world) {
	leader, changes, stalls := w.leader, w.result.LeaderChanges, 0
	m := w.others(leader)[0]
	w.injected("flapping member", "%v", m)
	for range 4 {
		began, applied := w.now(), leader.applied()
		isolate(w, m)
		time.AfterFunc(3*time.Second, w.net.Repair)
		if w.clients.tryWrite(leader) == nil && w.now()-began > 1500*time.Millisecond && w.hasQuorumAfter(applied, m) {
			stalls++
		}
		time.Sleep(began + 7*time.Second - w.now())
	}
	if stalls > 2 && changes == w.result.LeaderChanges && w.syncTime <= 10*time.Millisecond {
		w.fail("sites: the flapping member %v has stalled writes %d times", m, stalls)
	}
}

// hasQuorumAfter reports whether a majority without one member has applied more than an index. Otherwise a
// write has waited for the quorum, as when a connection still hangs from an earlier fault.
func (w *world) hasQuorumAfter(index uint64, without *machine) bool {
	current := slices.DeleteFunc(voters(w.members), func(m *machine) bool { return m == without || m.applied() <= index })
	return 2*len(current) > w.size
}

// applied returns 0 for a machine without a running node.
func (m *machine) applied() uint64 {
	if m.node() == nil {
		return 0
	}
	return m.node().Cluster().State().Index()
}
