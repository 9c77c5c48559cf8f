package deadline

import (
	"cmp"
	"slices"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// Kinds lists the kinds of deadlines in the order in which they are shown.
var Kinds = []string{
	admin.DeadlineKeyDeletion, admin.DeadlineMaterialMissing, admin.DeadlineMaterialExpiry, admin.DeadlineKeyRotation,
	admin.DeadlineSecretDeletion, admin.DeadlineSecretRotation, admin.DeadlineParameterExpiry,
}

// Groups holds deadlines by kind.
type Groups map[string]Group

// A Group summarizes the deadlines of one kind.
type Group struct {
	Count int
	// FirstDue is the earliest due date, and LastScheduled is when the newest deletion was scheduled.
	// Either may be zero.
	FirstDue, LastScheduled time.Time
	// Urgent lists the most urgent deadlines: first those with refused calls, then by date.
	Urgent []admin.Deadline
}

func (g *Group) add(d admin.Deadline, scheduled time.Time, limit int) {
	g.Count++
	if compareDue(d.Due, g.FirstDue) < 0 {
		g.FirstDue = d.Due
	}
	if scheduled.After(g.LastScheduled) {
		g.LastScheduled = scheduled
	}
	if at, _ := slices.BinarySearchFunc(g.Urgent, d, compareUrgency); at < limit {
		g.Urgent = slices.Insert(g.Urgent, at, d)
		g.Urgent = g.Urgent[:min(len(g.Urgent), limit)]
	}
}

func compareUrgency(a, b admin.Deadline) int {
	return cmp.Or(zeroLast(a.LastRefused, b.LastRefused), compareDue(a.Due, b.Due), cmp.Compare(a.ARN, b.ARN))
}

func compareDue(a, b time.Time) int { return cmp.Or(zeroLast(a, b), a.Compare(b)) }

// zeroLast sorts the zero time after all others, which it treats as equal.
func zeroLast(a, b time.Time) int {
	switch {
	case a.IsZero() == b.IsZero():
		return 0
	case a.IsZero():
		return 1
	}
	return -1
}
