package clocks

import (
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

const (
	// MaxSkew is how far two clocks may differ and still agree.
	MaxSkew = 60 * time.Second
	// maxWriteSkew is the skew above which a leader's clock must not supply the timestamps of the clients' records.
	maxWriteSkew = 5 * time.Minute
)

// Skew returns how far a node's wall clock is ahead of the median of all members. median holds that median,
// and the node's boot time when it learned it.
func Skew(median, now lease.Reading) time.Duration {
	elapsed := now.Boot - median.Boot
	return time.Duration(now.Wall-median.Wall)*time.Millisecond - elapsed
}

// IsSkewed reports whether two clocks with this difference disagree. A node that disagrees with the median is
// not ready, runs no scheduled task, and transfers leadership.
func IsSkewed(skew time.Duration) bool { return skew.Abs() > MaxSkew }

// IsTooSkewedToWrite reports whether a leader with this skew should leave writes to another voter.
func IsTooSkewedToWrite(skew time.Duration) bool { return skew.Abs() > maxWriteSkew }

// Corrected returns a node's own time, or the median if the node disagrees with that.
func Corrected(own time.Time, skew time.Duration) time.Time {
	if IsSkewed(skew) {
		return own.Add(-skew)
	}
	return own
}

// CommandTime returns the timestamp for a node's own command. It corrects only a clock that is ahead, because an
// early timestamp cannot move the state's time.
func CommandTime(own time.Time, skew time.Duration) time.Time { return Corrected(own, max(skew, 0)) }

// isAhead reports whether wall is later than reference by more than MaxSkew.
func isAhead(wall, reference int64) bool { return wall > reference+MaxSkew.Milliseconds() }
