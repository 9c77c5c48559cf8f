package integration_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// frozen is how long the leader is stopped.
const frozen = 5 * time.Second

// TestCrashesUnderLoad kills a follower, the leader and all three nodes, and suspends the leader,
// under read and write load on all nodes. No acknowledged write is lost, every response is correct
// or retryable, and the states match at the end.
func TestCrashesUnderLoad(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	tr := f.startTraffic()

	follower := f.followers(f.leader())[0]
	follower.crash()
	tr.awaitMore(20)
	follower.launch()
	follower.awaitReady()
	tr.awaitMore(10)

	leader := f.leader()
	leader.crash()
	tr.awaitMore(20)
	leader.launch()
	leader.awaitReady()
	tr.awaitMore(10)

	all := f.alive()
	for _, m := range all {
		m.crash()
	}
	for _, m := range all {
		m.launch()
	}
	for _, m := range all {
		m.awaitReady()
	}
	tr.awaitMore(10)

	f.freezeLeader(tr)
	tr.awaitMore(10)
	for _, m := range all {
		m.awaitReady()
	}
	tr.check()
	f.checkQuorumKept()
}

// freezeLeader suspends the leader for five seconds while the others continue. When it resumes, it
// must not respond from its stale state.
func (f *deployment) freezeLeader(tr *traffic) {
	f.t.Helper()
	leader := f.leader()
	all, others := f.alive(), f.followers(leader)
	leader.freeze()
	thaw := time.NewTimer(frozen)
	tr.use(others...)
	tr.awaitMore(10)
	<-thaw.C
	tr.awaitMore(10) // the callers are at full speed again when the node resumes
	tr.use(all...)
	leader.thaw()
}

// checkQuorumKept kills one of three nodes. Neither of the others may then leave, because quorum
// would be lost.
func (f *deployment) checkQuorumKept() {
	f.t.Helper()
	followers := f.followers(f.leader())
	followers[0].crash()
	poll(f.t, pollInterval, "the leader to miss a member", func() bool {
		for _, m := range f.list() {
			if m.MemberID == followers[0].id {
				return !m.Healthy
			}
		}
		return false
	})
	r := followers[1].local("leave", "--yes")
	if r.code != codeRefused || !strings.Contains(r.stderr, "QuorumAtRisk") && !strings.Contains(r.stderr, "is not a quorum") {
		f.t.Errorf("leaving a cluster that needs the node: code %d, %q; want %d", r.code, r.stderr, codeRefused)
	}
	followers[1].awaitReady()
}
