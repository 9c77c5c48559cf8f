package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// overdueValues returns the tasks on secrets and parameters that are due at a time, deletions first.
func overdueValues(view *fsm.View, now int64) []admin.OverdueValue {
	return slices.Concat(
		overdueSecrets(view, "DeleteSecret", view.DueSecretDeletions(now, admin.MaxOverdue)),
		overdueParameters(view, now),
		overdueSecrets(view, "DeleteSecretVersions", view.DueSecretCollections(now, admin.MaxOverdue)),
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
	due := slices.Concat(view.NextSecretRotations(admin.MaxOverdue)...)
	due = slices.DeleteFunc(due, func(d fsm.Due) bool { return d.At > now })
	slices.SortStableFunc(due, func(a, b fsm.Due) int { return cmp.Compare(a.At, b.At) })
	return due[:min(len(due), admin.MaxOverdue)]
}

// overdueParameters lists expirations. Overdue notifications share their index and may come first, so
// it reads more of the index until it has enough or nothing else is due.
func overdueParameters(view *fsm.View, now int64) []admin.OverdueValue {
	for limit := admin.MaxOverdue; ; limit *= 10 {
		due := view.DueParameters(now, limit)
		if out := expirations(view, due, now); len(due) < limit || len(out) >= admin.MaxOverdue {
			return out[:min(len(out), admin.MaxOverdue)]
		}
	}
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
