package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// healLimit is how soon after the end of the faults every member must serve. It allows for a
	// connection that hangs until TCP gives up after 20 s, and for a resync after that.
	healLimit = 45 * time.Second
	// failoverLimit is how long a write may take if the leader is lost. It allows for a repeated
	// election, but not for the wait of a follower's lease.
	failoverLimit = 2 * time.Second
	// settleLimit is the same for slow background work, such as promotions and key rotations. After a
	// disk error, a node waits ten minutes before it erases an old root key.
	settleLimit = 13 * time.Minute
)

// await fails the run unless condition returns nil within the limit.
func (w *world) await(limit time.Duration, what string, condition func() error) {
	for began := time.Now(); ; time.Sleep(max(50*time.Millisecond, time.Since(began)/20)) {
		err := condition()
		if err == nil {
			return
		}
		if time.Since(began) > limit {
			w.fail("liveness: %s after %v without faults: %v", what, limit, err)
		}
	}
}

// awaitService waits until every member is ready and one of them has taken a write.
func (w *world) awaitService() {
	w.await(healLimit, "the cluster does not serve", func() error {
		if err := w.checkReady(); err != nil {
			return err
		}
		return w.clients.tryWrite(pick(w.members...))
	})
	w.event("all members serve")
	w.compareDigests()
	if w.fragile && !w.operator.working && w.checkVoters() == nil {
		w.fragile, w.regrowing = false, false
	}
}

// awaitServiceWithout checks that the other members do not need m to heal.
func (w *world) awaitServiceWithout(m *machine) {
	w.injected("lasting outage", "%v stays down until the others serve", m)
	m.retire()
	m.kill()
	w.awaitService()
	m.serve()
}

// checkFailover takes the leader away from a cluster that has had no fault yet, and checks how long a
// write that is sent to another member at that moment takes.
func (w *world) checkFailover() {
	if w.syncTime > 10*time.Millisecond {
		return
	}
	time.Sleep(between(3*time.Second, 4*time.Second)) // until no lease of an earlier term can be left
	old, limit := w.leader, failoverLimit
	if w.sites > 0 {
		limit += 25 * w.roundTrip / 2 // 3 s at 80 ms
	}
	pick(kill, powerFailure, suspend, isolate)(w, old)
	old.downUntil = time.Now().Add(limit)
	began := time.Now()
	if err := w.clients.tryWrite(w.others(old)[0]); err != nil || time.Since(began) > limit {
		w.fail("liveness: after the loss of the leader, a write took %v (error: %v)", time.Since(began), err)
	}
	w.event("the failover took %v", time.Since(began).Round(time.Millisecond))
	old.downUntil = time.Time{}
	w.repair()
	w.awaitService()
}

func (w *world) checkReady() error {
	if len(w.members) == 0 {
		return errors.New("it has no members")
	}
	for _, m := range w.members {
		if err := m.checkReady(); err != nil {
			return err
		}
	}
	return nil
}

// checkVoters returns an error unless the cluster has its full size, and all members serve and vote.
func (w *world) checkVoters() error {
	if err := w.checkReady(); err != nil {
		return err
	}
	list, err := w.operator.client(pick(w.members...)).Do(background, admin.ListMembers, nil)
	if err != nil {
		return err
	}
	for _, member := range list.Members {
		fromLeader := member.Lag != nil
		votes := member.Role == admin.RoleLeader || member.Role == admin.RoleVoter
		nonVoter := slices.ContainsFunc(w.members, func(m *machine) bool { return m.id == member.MemberID && m.nonVoter })
		if votes && nonVoter {
			w.fail("sites: the non-voter %s was promoted", member.MemberID)
		}
		if !fromLeader || !votes && !nonVoter {
			return fmt.Errorf("%s is not known to vote: its role is %s", member.MemberID, member.Role)
		}
	}
	if len(list.Members) != w.fullSize() {
		return fmt.Errorf("it has %d members instead of %d", len(list.Members), w.fullSize())
	}
	return w.checkReady()
}

// checkSettled returns an error while the cluster has background work left.
func (w *world) checkSettled() error {
	if err := w.checkVoters(); err != nil {
		return err
	}
	states := w.states()
	view := states[0].View()
	if rotation, missing := view.RootRotation(); rotation != nil {
		return fmt.Errorf("the rotation of the root key waits for %v", missing)
	}
	if view.Authority().Next != nil || len(view.Authority().Trusted) > 1 {
		return errors.New("the rotation of the cluster CA is not finished")
	}
	for _, m := range w.members {
		if files := must(filepath.Glob(filepath.Join(m.dataDir(), "seal", "root.*"))); len(files) != 1 {
			return fmt.Errorf("%v has these root keys: %v", m, files)
		}
	}
	if slices.ContainsFunc(states, func(s *fsm.Snapshot) bool { return s.Index() != states[0].Index() }) {
		return errors.New("the members have not applied the same entries")
	}
	return w.checkErased()
}

// states returns the states of the members, which must all be running.
func (w *world) states() (states []*fsm.Snapshot) {
	for _, m := range w.members {
		states = append(states, m.node().Cluster().State())
	}
	return states
}

// compareDigests checks that members which have applied the same entries have the same state.
func (w *world) compareDigests() {
	digests := map[uint64][32]byte{}
	for _, m := range w.members {
		if n := m.node(); n != nil {
			state := n.Cluster().State()
			if other, ok := digests[state.Index()]; ok && other != state.Digest() {
				w.fail("the state of %v at index %d differs from that of another member", m, state.Index())
			}
			digests[state.Index()] = state.Digest()
		}
	}
}
