package service

import (
	"runtime"
	"sync/atomic"
	"time"
)

// sparePool lends the CPUs outside the rsa pool to slow cryptography, for one call at a time, while
// other calls do not need them.
//
// It has no queue. Go polls the network only when a CPU has nothing to run, or every 10 ms, so a
// slot that passed from one waiter to the next would delay Raft's messages and new requests.
type sparePool struct {
	pool
	epoch time.Time
	// busyUntil is the time since epoch at which one CPU would finish the other calls that have
	// arrived, if each took otherCallTime.
	busyUntil atomic.Int64
	// index and indexSeen are the argument and the time of the last noteIndex.
	index     atomic.Uint64
	indexSeen atomic.Int64
}

const (
	// otherCallTime is many times what a call takes, so that calls rarely wait for each other on
	// the one CPU that is kept for them.
	otherCallTime = time.Millisecond
	// With a backlog above busyBacklog, other calls get all spare CPUs.
	busyBacklog = 10 * otherCallTime
	maxBacklog  = 100 * otherCallTime
	// quietTime is how long one CPU stays free after another call.
	quietTime = 1100 * time.Millisecond
)

func newSparePool(cpus int64) *sparePool {
	return &sparePool{limit: cpus, epoch: time.Now()}
}

// noteOtherCall records a call that is not slow cryptography. Concurrent calls may count as one.
func (p *sparePool) noteOtherCall() {
	now := time.Since(p.epoch)
	backlog := max(0, time.Duration(p.busyUntil.Load())-now)
	backlog = min(backlog+otherCallTime, maxBacklog)
	p.busyUntil.Store(int64(now + backlog))
}

// noteIndex counts a recent change of the state as another call. A follower does not admit the writes
// that other nodes receive, but each of them waits for it.
func (p *sparePool) noteIndex(index uint64) {
	now := time.Since(p.epoch)
	lastSeen := time.Duration(p.indexSeen.Swap(int64(now)))
	lastIndex := p.index.Swap(index)
	if index != lastIndex && now-lastSeen < quietTime {
		p.noteOtherCall()
	}
}

// idleCPUs returns how many of the pool's CPUs the recent other calls leave.
func (p *sparePool) idleCPUs() int64 {
	backlog := time.Duration(p.busyUntil.Load()) - time.Since(p.epoch)
	switch {
	case backlog > busyBacklog:
		return 0
	case backlog > -quietTime:
		return p.limit - 1
	}
	return p.limit
}

// tryBorrow takes a slot in the spare pool, if a CPU is idle. index is that of the call's View.
func (p *pools) tryBorrow(index uint64) bool {
	p.spare.noteIndex(index)
	longCalls := p.heavy.running.Load() + p.search.running.Load() + p.identity.running.Load()
	if !p.spare.tryAcquireWithin(p.spare.idleCPUs() - longCalls) {
		return false
	}
	// Let everything else that is ready run first. Further slow calls then find the slot taken and
	// join the rsa pool's queue. Otherwise they would all wait in Go's scheduler, ahead of Raft.
	runtime.Gosched()
	return true
}
