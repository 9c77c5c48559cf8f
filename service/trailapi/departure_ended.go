package trailapi

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// admittingOperations can leave someone a session, a root credential, or a way to get a session.
var admittingOperations = strings.Fields(`AssumeRole GetWebIdentityToken ResetRootCredential CreateRole UpdateAssumeRolePolicy SetSignOn
	UnblockSubject AddClientIDToOpenIDConnectProvider UpdateOpenIDConnectProviderThumbprint UpdateSAMLProvider`)

// letsThemReturn reports whether a call may have left the person a way to get access keys after their own access has
// ended. Somebody else's access key counts even if it is deleted by now, unless it is an application's.
func (d *departure) letsThemReturn(c *call, remedy string) bool {
	if remedy == "" && d.deletedKeyOwner(c) == "" {
		return false
	}
	if !c.enablesAccessKey() {
		return slices.Contains(admittingOperations, string(c.Name))
	}
	owner, exists := d.r.View.IdentityNamed(d.r.Principal.Account, fsm.KindUser, c.text("userName"))
	return !exists || owner.Path != awstypes.AppPath
}

// accessEnded returns when the subject was blocked or the user was deleted. In doubt it returns the zero time, and the
// person counts as knowing every access key of their teams' applications.
func (d *departure) accessEnded(ctx context.Context) time.Time {
	if d.who.User != nil {
		_, deleted := d.userDeleted(ctx, *d.who.User)
		return deleted
	}
	block, ok := d.r.View.SubjectBlock(d.r.Principal.Account, *d.who.Issuer, *d.who.Subject)
	if !ok || block.Lifted || !d.r.May("kmsd:ListBlockedSubjects", "*") {
		return time.Time{}
	}
	return time.UnixMilli(block.Created).UTC()
}

// userDeleted returns the last name of a deleted user, and the time of the deletion. In doubt it returns zero values.
func (d *departure) userDeleted(ctx context.Context, id string) (name string, deleted time.Time) {
	if _, exists := d.r.View.Identity(id); exists || isRoot(d.r, d.who) {
		return "", time.Time{}
	}
	q := successfulCalls(d.r, []string{"DeleteUser"})
	q.Limit = 1
	q.Except = func(e *search.Event) bool {
		var deleted struct{ UserID string }
		return json.Unmarshal(e.Additional, &deleted) != nil || deleted.UserID != id || !d.maySearch(string(e.Region))
	}
	page, err := d.Search(ctx, q)
	var e search.Event
	if err != nil || len(page.Events) == 0 || e.Parse(page.Events[0].Line) != nil {
		return "", time.Time{}
	}
	return parseCall(&e).text("userName"), timeOf(&e)
}
