package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

// This file tells a fault of this node from an election: whom the node hears, and whether it keeps up.

// stuckAfter is how long a follower may apply nothing while heartbeats announce more. It is shorter than a
// lease, so that a stuck follower stops being ready as soon as its lease ends.
const stuckAfter = lease.Length - 2*lease.Every

// hearsMajority reports whether this node has recently heard from a majority of the voters,
// counting itself if it is a voter. If so, there is a leader or there will be one soon.
func (m *stallMeter) hearsMajority() bool {
	n := m.n
	now, timeout := n.clock.Boot(), peerContactTimeout
	if n.lead.Load() != nil || now < time.Duration(m.ledUntil.Load())+peerContactTimeout {
		timeout = lease.Silence // a leader hears its followers several times a second
	}
	voters, heard := n.raft.Voters(), 0
	for _, id := range voters {
		if id == n.id || n.port.HeardWithin(id, now, timeout) {
			heard++
		}
	}
	return 2*heard > len(voters)
}

// peerContactTimeout is how recent a member's last message must be to count as contact. Without a
// leader, voters send each other a message once or twice a second.
const peerContactTimeout = 2 * time.Second

// follows reports whether another node's lease heartbeats arrive.
func (m *stallMeter) follows() bool {
	silence := m.n.clock.Boot() - time.Duration(m.n.stale.contact.Load())
	return m.n.lead.Load() == nil && silence < peerContactTimeout
}

// A followerLag measures for how long heartbeats have announced entries while the node applied none.
type followerLag struct {
	heard    time.Duration // guarded by Node.mu; boot time of the last heartbeat
	applied  atomic.Uint64 // at that time
	duration atomic.Int64
}

// noteHeartbeat records the leader's applied index. The caller must hold Node.mu.
func (m *stallMeter) noteHeartbeat(index uint64) {
	now, applied := m.n.clock.Boot(), m.n.applied.Load()
	wasWaiting := applied == m.lag.applied.Load() && applied < m.announced.Load()
	if wasWaiting && applied < index {
		// An election, or a pause of the whole process, counts as one late heartbeat.
		m.lag.duration.Add(int64(min(now-m.lag.heard, heartbeatTimeout)))
	} else {
		m.lag.duration.Store(0)
	}
	m.lag.heard = now
	m.lag.applied.Store(applied)
	m.announced.Store(index)
}

// isStuck reports whether this node hears its leader but applies nothing, as with a stalled disk. A node that
// only lags behind heavy writes is not stuck.
func (m *stallMeter) isStuck() bool {
	unchanged := m.lag.applied.Load() == m.n.applied.Load()
	return unchanged && time.Duration(m.lag.duration.Load()) >= stuckAfter && m.follows()
}

// isCatchingUp reports whether this node hears its leader, and lacks acknowledged writes.
func (m *stallMeter) isCatchingUp() bool {
	return m.follows() && m.n.applied.Load() < m.n.stable.Load()
}

// awaitApplied waits until this node has applied index, is stuck, or ctx is done.
func (m *stallMeter) awaitApplied(ctx context.Context, index uint64) {
	for m.n.applied.Load() < index && ctx.Err() == nil && !m.isStuck() {
		waiting, cancel := context.WithTimeout(ctx, leasePollInterval)
		_ = m.n.applied.Wait(waiting, index) // the loop checks again
		cancel()
	}
}
