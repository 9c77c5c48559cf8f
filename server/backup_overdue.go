package server

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// allDue is the limit that selects every due task.
const allDue = math.MaxInt32

// addOverdue lists the first overdue tasks of each kind, and counts the others.
func (n adminNode) addOverdue(s *admin.Suspended) {
	view, now := n.cluster.State().View(), s.ClockTime.UnixMilli()
	s.RotationEndpoints = waitingEndpoints(view)
	s.Omitted = map[string]int{}
	counts := map[string]int{}
	omits := func(action string) bool {
		counts[action]++
		if counts[action] > admin.MaxOverdue {
			s.Omitted[action]++
		}
		return counts[action] > admin.MaxOverdue
	}
	restartAfter := view.DeletionsRestartAfter(now)
	s.RestartsDeletions = restartAfter != 0
	restarts := func(modIndex uint64) bool { return s.RestartsDeletions && modIndex > restartAfter }
	s.OverdueValues = slices.DeleteFunc(overdueValues(view, now, restarts), func(o admin.OverdueValue) bool { return omits(o.Action) })
	for _, work := range n.scheduledTasks {
		for _, key := range work.Find(view, now, allDue) {
			if work.Event == "DeleteKey" && restarts(key.ModIndex) {
				continue
			}
			if at, ok := work.Due(key); ok && at > 0 && !omits(work.Event) {
				s.Overdue = append(s.Overdue, admin.Overdue{Event: work.Event, Key: key.ARN(), Due: time.UnixMilli(at).UTC()})
			}
		}
	}
}

// waitingEndpoints returns the rotation endpoints that resuming allows the cluster to call.
func waitingEndpoints(view *fsm.View) (urls []string) {
	if !view.MayBeCopy() || view.Rehearsal() {
		return nil
	}
	for _, function := range view.Config().RotationFunctions.All() {
		urls = append(urls, function.URL)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// overdueValues returns the tasks on secrets and parameters that are due at a time, deletions first.
// It omits the deletions whose waiting period restarts.
func overdueValues(view *fsm.View, now int64, restarts func(modIndex uint64) bool) []admin.OverdueValue {
	deletions := slices.DeleteFunc(view.DueSecretDeletions(now, allDue), func(d fsm.Due) bool {
		s, ok := view.Secret(d.Account, d.Region, d.Name)
		return ok && restarts(s.ModIndex)
	})
	return slices.Concat(
		overdueSecrets(view, "DeleteSecret", deletions),
		expirations(view, view.DueParameters(now, allDue), now),
		overdueSecrets(view, "DeleteSecretVersions", view.DueSecretCollections(now, allDue)),
		overdueSecrets(view, "RotateSecret", dueRotations(view, now)),
	)
}

func overdueSecrets(view *fsm.View, action string, due []fsm.Due) (out []admin.OverdueValue) {
	for _, d := range due {
		if s, ok := view.Secret(d.Account, d.Region, d.Name); ok {
			at := d.At
			if at < s.Created { // a rotation that was requested to start immediately
				at = s.Changed
			}
			out = append(out, admin.OverdueValue{Action: action, ARN: s.ARN(), Due: time.UnixMilli(at).UTC()})
		}
	}
	return out
}

func dueRotations(view *fsm.View, now int64) []fsm.Due {
	due := slices.Concat(view.NextSecretRotations(allDue)...)
	due = slices.DeleteFunc(due, func(d fsm.Due) bool { return d.At > now })
	slices.SortStableFunc(due, func(a, b fsm.Due) int { return cmp.Compare(a.At, b.At) })
	return due
}

func expirations(view *fsm.View, due []fsm.Due, now int64) (out []admin.OverdueValue) {
	for _, d := range due {
		p, ok := view.Parameter(fsm.ParameterID{Account: d.Account, Region: d.Region, Path: d.Name})
		if !ok {
			continue
		}
		for _, policy := range p.Policies {
			if policy.Type == fsm.ParameterExpiration && policy.Due != 0 && policy.Due <= now {
				out = append(out, admin.OverdueValue{Action: "DeleteParameter", ARN: p.ARN(), Due: time.UnixMilli(policy.Due).UTC()})
			}
		}
	}
	return out
}
