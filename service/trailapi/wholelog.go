package trailapi

import (
	"slices"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// widen extends a search for a person to the whole audit log, in every Region that the caller may search.
// It marks the response as incomplete if it leaves out an event of another Region.
func widen(q *search.Query, r *service.Request, in *admin.SearchEventsRequest, out *admin.SearchEventsResponse) error {
	if in.WholeLog == nil || !*in.WholeLog {
		return nil
	}
	if in.User == nil && in.Subject == nil && in.Email == nil {
		return refusal(awstypes.CodeValidation, "A search of the whole audit log needs a user, a subject or an email address.")
	}
	q.From = 0
	q.Conditions = slices.DeleteFunc(q.Conditions, func(c search.Condition) bool { return c.Attribute == search.Region })
	maySearch := searchableRegions(r)
	hidden := q.Except
	q.Except = func(e *search.Event) bool {
		if !maySearch(string(e.Region)) {
			out.Incomplete = true
			return true
		}
		return hidden != nil && hidden(e)
	}
	return nil
}
