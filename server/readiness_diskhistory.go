package server

import "time"

// quickWait is the wait below which a disk counts as quick. A node asks the members once it has waited that long,
// so that their answers arrive within the limit.
func quickWait(limit time.Duration) time.Duration { return limit / 3 }

// A diskHistory sums up successive reports on how long one node's audit records have waited. Its methods
// are also given ours, the current wait of the node that asks.
type diskHistory struct {
	limit time.Duration

	reportedAt  time.Time
	pausedAt    time.Time     // when the disk was last past the limit
	suspectedAt time.Time     // when it was last on its way there
	quickSince  time.Time     // the first of the current series of quick reports; zero if there is none
	quickFor    time.Duration // for how long after quickSince the disk is known to have responded
}

// note adds a report. The disk's first record may have come later than ours, so a third of our wait is
// already suspicious.
func (h *diskHistory) note(asked time.Time, theirs, ours time.Duration) {
	now := time.Now()
	h.reportedAt = now
	if theirs < quickWait(h.limit) {
		if h.quickSince.IsZero() {
			h.quickSince = now
		}
		h.quickFor = asked.Sub(h.quickSince) - theirs
		return
	}
	h.quickSince = time.Time{}
	h.quickFor = 0
	switch {
	case theirs >= auditPauseLimit: // that disk has failed
	case theirs >= h.limit:
		h.pausedAt = now
	case theirs >= ours/3:
		h.suspectedAt = now
	}
}

// sharesPause reports whether the disk has passed the limit during our wait, or is about to. A suspicion lasts
// long enough to be confirmed.
func (h diskHistory) sharesPause(ours time.Duration) bool {
	return time.Since(h.pausedAt) <= ours || time.Since(h.suspectedAt) < h.limit
}

// isFree reports whether clients would be better off on that node. One quick report proves nothing, because an
// idle node answers before its probe, and a pause can reach its disk later than ours. So the disk must keep
// responding for as long as it takes us from the first request to the limit.
//
// A disk that was blocked during our wait is never free. The last node to resume from a pause must keep its
// calls: so many have gathered that they can exhaust an SDK's retry quota.
func (h diskHistory) isFree(ours time.Duration) bool {
	isCurrent := time.Since(h.reportedAt) < h.limit
	wasBlocked := time.Since(h.pausedAt) <= ours || time.Since(h.suspectedAt) <= ours
	return isCurrent && !wasBlocked && h.quickFor >= h.limit-quickWait(h.limit)
}
