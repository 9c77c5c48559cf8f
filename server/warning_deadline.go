package server

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/wire/admin"
)

// parameterWarningPeriod is how long before its expiration a parameter causes a warning.
const parameterWarningPeriod = 3 * 24 * time.Hour

// deadlineTexts has the kind of warning and the advice for each kind of deadline.
var deadlineTexts = map[string]struct {
	kind   *doctor.Kind
	advice string
}{
	admin.DeadlineKeyDeletion:     {doctor.WarnKeyDeletion, "to keep it, its account runs kmsd key undelete and kmsd key enable"},
	admin.DeadlineMaterialMissing: {doctor.WarnMaterialMissing, "to use it, its account imports the same material again"},
	admin.DeadlineMaterialExpiry:  {doctor.WarnMaterialExpiry, "its account must import the same material with a later date"},
	admin.DeadlineKeyRotation:     {doctor.WarnKeyRotation, "run kmsd resume if rotation is suspended, or else read the leader's log"},
	admin.DeadlineSecretDeletion:  {doctor.WarnSecretDeletion, "to keep it, its account runs kmsd secret undelete"},
	admin.DeadlineParameterExpiry: {doctor.WarnParameterExpiry, "to keep it, its account overwrites it with other --policies"},
	admin.DeadlineSecretRotation: {doctor.WarnSecretRotation,
		"run kmsd resume if rotation is suspended, or else fix the reason in its audit event RotationFailed or TestRotationFailed; " +
			"repeat a failed test with aws secretsmanager rotate-secret --no-rotate-immediately"},
}

// addStatus adds the deadlines to a status. They are not part of kmsd_warnings, because they have their
// own alerts, and a tenant's deadline must not hide a node's problem.
func (w *deadlineWatch) addStatus(ctx context.Context, out *admin.GetStatusResponse) {
	warnings, notices := w.describe(ctx)
	warn(out, warnings...)
	for _, notice := range notices {
		out.Notices = append(out.Notices, notice.Warning)
	}
}

// describe separates the deadlines that need action from the others.
func (w *deadlineWatch) describe(ctx context.Context) (warnings, notices []warning) {
	found := w.current(ctx)
	for _, name := range deadline.Kinds {
		group := found[name]
		kind := deadlineTexts[name].kind
		for _, d := range group.Urgent {
			next := kind.New(kind.Title + ": " + describeDeadline(&d) + "; " + deadlineTexts[name].advice)
			if needsAction(&d, w.now()) {
				warnings = append(warnings, next)
			} else {
				notices = append(notices, next)
			}
		}
		if more := group.Count - len(group.Urgent); more > 0 {
			notices = append(notices, kind.New(fmt.Sprintf("%s: %d more, which the console shows to their accounts", kind.Title, more)))
		}
	}
	return warnings, notices
}

// needsAction reports false for what may well be intended.
func needsAction(d *admin.Deadline, now time.Time) bool {
	switch d.Kind {
	case admin.DeadlineKeyDeletion, admin.DeadlineSecretDeletion, admin.DeadlineMaterialMissing:
		return !d.LastRefused.IsZero()
	case admin.DeadlineParameterExpiry:
		return d.Due.Sub(now) < parameterWarningPeriod
	}
	return true
}

func describeDeadline(d *admin.Deadline) string {
	text := d.ARN
	if !d.Due.IsZero() {
		text += ", due " + d.Due.Format(time.RFC3339)
	}
	if !d.LastUsed.IsZero() {
		text += ", last used " + d.LastUsed.Format(time.DateOnly)
	}
	if !d.LastRefused.IsZero() {
		text += ", calls were refused in the last 24 hours"
	}
	return text
}

// results returns the findings of kmsd doctor. A notice passes, even with --strict.
func (w *deadlineWatch) results(ctx context.Context) (results []doctor.Result) {
	warnings, notices := w.describe(ctx)
	for _, urgent := range warnings {
		results = append(results, doctor.FromStatus(urgent))
	}
	for _, notice := range notices {
		result := doctor.FromStatus(withFix(notice, ""))
		result.Level = doctor.OK
		results = append(results, result)
	}
	if len(results) == 0 {
		return []doctor.Result{doctor.Deadlines.OK("nothing in use is about to be deleted or to expire, and no rotation is late")}
	}
	return results
}
