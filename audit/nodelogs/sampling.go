package nodelogs

import (
	"crypto/rand"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// Every record of a quiet log is checked on arrival. The blocks of a busy log are stored without
// being decompressed, except for a random sample.
const (
	// busyRate is the number of records per second at which a log is busy. checkedRate bounds the
	// sum of these limits over all members, so that checking costs the same in a cluster of any size.
	busyRate    = 1000
	checkedRate = 2000
	// busyFor is how long a log stays busy after it last reached the limit.
	busyFor = 10 * time.Second
	// sampleOneIn is the inverse of the probability that a block of a busy log is checked. It
	// divides 256.
	sampleOneIn = 64
	// maxRatio is the compression ratio above which a block is always checked. Real records reach
	// about 15. It bounds what reading an unchecked block can cost per byte stored.
	maxRatio = 64
)

// A rateMeter counts the records of a log by the second in which they were written, so that a
// follower that catches up on a quiet log still checks all of it.
type rateMeter struct {
	second time.Time
	first  uint64 // the first line of the first block that starts in that second
}

// add returns how many records the blocks that start in the same second as b contain. For the first
// such block it returns 0, because one block can span any amount of time.
func (m *rateMeter) add(b *store.Block) uint64 {
	first, last := b.Range()
	if !b.Time().Equal(m.second) || first <= m.first {
		m.second, m.first = b.Time(), first
		return 0
	}
	return last - m.first + 1
}

// mustCheck reports whether a block of the member has to be decompressed and checked.
func (f *follower) mustCheck(b *store.Block) bool {
	if f.rate.add(b) >= f.l.busyLimit() && !f.distrusted {
		f.l.changeContact(f.member, func(c *contact) { c.busyUntil = f.l.cfg.Now().Add(busyFor) })
	}
	var random [1]byte // the sender must not be able to predict the sample
	_, _ = rand.Read(random[:])
	return !f.l.Busy(f.member) || random[0]%sampleOneIn == 0 || b.LinesSize() > maxRatio*len(b.Bytes())
}

// distrust ends sampling for a member that has sent a bad block, until this node restarts.
func (f *follower) distrust(cause error) {
	if f.l.Busy(f.member) {
		f.l.cfg.Logger.Error("audit: a sampled block of another node's log is invalid, so all further blocks are checked; "+
			"check the earlier ones with kmsd audit verify", "node", f.member, "dir", f.l.path(f.member), "err", cause)
	}
	f.distrusted = true
	f.l.changeContact(f.member, func(c *contact) { c.busyUntil = time.Time{} })
}

// busyLimit returns the number of records per second at which a log is busy in this cluster.
func (l *Logs) busyLimit() uint64 {
	l.contactsMu.Lock()
	defer l.contactsMu.Unlock()
	return uint64(min(busyRate, checkedRate/max(1, len(l.contacts))))
}

// Busy reports whether the named copy grows so fast that only a sample of its records is checked.
func (l *Logs) Busy(name string) bool {
	c, _ := l.contact(name)
	return l.cfg.Now().Before(c.busyUntil)
}
