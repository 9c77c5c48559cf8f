package trail

import "time"

const (
	// firstScrubAfter keeps a scrub from competing with the start of a node.
	firstScrubAfter = time.Hour
	scrubEvery      = 24 * time.Hour
	// A pass reads the newest segments, and a bounded number of the older ones, which take turns.
	scrubNewest = 64
	scrubOlder  = 256
)

// A scrub is a pass over a log, from its newest segment to its oldest. It finds the damage that no search has met.
type scrub struct {
	due  time.Time // when the next pass may begin
	left []uint64  // the segments that are still to be read
}

// scrubNext reads at most one segment, and notes its unreadable lines. Only Run may call it.
func (l *logIndex) scrubNext(oldest uint64) {
	s := &l.scrub
	now := time.Now()
	if s.due.IsZero() {
		s.due = now.Add(firstScrubAfter)
	}
	if len(s.left) == 0 || s.left[0] < oldest {
		if now.Before(s.due) {
			return
		}
		s.due = now.Add(scrubEvery)
		l.mu.Lock()
		newest := max(l.live.number, oldest)
		l.mu.Unlock()
		s.left = scrubPass(oldest, newest, uint64(now.Unix()/(24*hour)))
	}
	l.lines(l.start(s.left[0]), segmentBlocks*l.blockLines, func(*Event) {})
	s.left = s.left[1:]
}

// scrubPass returns the segments to read on a day, newest first. The date decides whose turn it is, so
// that a restart changes nothing. The period is a power of two, so that it rarely changes as the log grows.
func scrubPass(oldest, newest, day uint64) (numbers []uint64) {
	count := newest - oldest + 1
	period := uint64(1)
	for count > scrubNewest+period*scrubOlder {
		period *= 2
	}
	for age := range min(count, scrubNewest) {
		numbers = append(numbers, newest-age)
	}
	firstTurn := scrubNewest + (newest-scrubNewest-day)%period
	for age := firstTurn; age < count; age += period {
		numbers = append(numbers, newest-age)
	}
	return numbers
}
