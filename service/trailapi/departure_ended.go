package trailapi

import (
	"context"
	"encoding/json"
	"time"

	"github.com/kmsd/kmsd/trail"
)

// accessEnded returns when the subject was blocked or the user was deleted. In doubt it returns the zero time, and the
// person counts as knowing every access key of their teams' applications.
func (d *departure) accessEnded(ctx context.Context) time.Time {
	if d.who.User != nil {
		return d.userDeleted(ctx, *d.who.User)
	}
	block, ok := d.r.View.SubjectBlock(d.r.Principal.Account, *d.who.Issuer, *d.who.Subject)
	if !ok || block.Lifted || !d.r.May("kmsd:ListBlockedSubjects", "*") {
		return time.Time{}
	}
	return time.UnixMilli(block.Created).UTC()
}

func (d *departure) userDeleted(ctx context.Context, id string) time.Time {
	if _, exists := d.r.View.Identity(id); exists || isRoot(d.r, d.who) {
		return time.Time{}
	}
	q := successfulCalls(d.r, []string{"DeleteUser"})
	q.Limit = 1
	q.Except = func(e *trail.Event) bool {
		var deleted struct{ UserID string }
		return json.Unmarshal(e.Additional, &deleted) != nil || deleted.UserID != id || !d.maySearch(string(e.Region))
	}
	page, err := d.Search(ctx, q)
	if err != nil || len(page.Events) == 0 {
		return time.Time{}
	}
	return time.Unix(page.Events[0].Time, 0).UTC()
}
