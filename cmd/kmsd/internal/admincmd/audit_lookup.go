package admincmd

import (
	"context"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/trail"
)

// lookupInterval keeps LookupEvents within its quota. Throttled calls would appear in the results.
const lookupInterval = time.Second / 2

// An eventLookup answers one query at a time with CloudTrail's LookupEvents. A call takes one value of one
// attribute, so it merges a cursor for each value, and checks the other conditions itself.
type eventLookup struct {
	client   *kmsclient.Client
	lastCall time.Time
	cursors  []*eventCursor
}

// An eventCursor is a position in the results of one LookupEvents request.
type eventCursor struct {
	next   kmsclient.Input // nil after the last page
	events []*trail.Event
	// earlier matches the events that the cursors before this one return.
	earlier trail.Condition
}

// search is a node.SearchFunc that returns one event per page.
func (l *eventLookup) search(ctx context.Context, q *trail.Query) (trail.Page, error) {
	if q.Before == nil {
		l.cursors = cursorsOf(q)
	}
	var newest *eventCursor
	for _, c := range l.cursors {
		for len(c.events) == 0 && c.next != nil {
			if err := l.fetch(ctx, c, q.Conditions); err != nil {
				return trail.Page{}, err
			}
		}
		if len(c.events) > 0 && (newest == nil || c.events[0].Time > newest.events[0].Time) {
			newest = c
		}
	}
	if newest == nil {
		return trail.Page{}, nil
	}
	found := trail.Found{Line: newest.events[0].Line}
	newest.events = newest.events[1:]
	return trail.Page{Events: []trail.Found{found}, Next: new(trail.Place)}, nil
}

// cursorsOf returns the cursors for the most selective condition that LookupEvents supports.
func cursorsOf(q *trail.Query) (cursors []*eventCursor) {
	request := func() kmsclient.Input {
		in := kmsclient.Input{"StartTime": q.From}
		if q.To != 0 {
			in["EndTime"] = q.To
		}
		return in
	}
	index := func(a trail.Attribute) int {
		return slices.IndexFunc(q.Conditions, func(c trail.Condition) bool { return c.Attribute == a })
	}
	key, i := "ResourceName", index(trail.ResourceName)
	if i < 0 {
		key, i = "EventName", index(trail.EventName)
	}
	if i < 0 {
		return []*eventCursor{{next: request()}}
	}
	by := q.Conditions[i]
	for n, value := range by.Values {
		in := request()
		in["LookupAttributes"] = []kmsclient.Input{{"AttributeKey": key, "AttributeValue": value}}
		cursors = append(cursors, &eventCursor{next: in, earlier: trail.Condition{Attribute: by.Attribute, Values: by.Values[:n]}})
	}
	return cursors
}

// fetch adds the matching events of a cursor's next page to it.
func (l *eventLookup) fetch(ctx context.Context, c *eventCursor, conditions []trail.Condition) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(l.lastCall.Add(lookupInterval))):
	}
	var page struct {
		Events    []struct{ CloudTrailEvent string }
		NextToken string
	}
	l.lastCall = time.Now()
	if err := l.client.Call(ctx, "cloudtrail:LookupEvents", c.next, &page); err != nil {
		return err
	}
	if c.next["NextToken"] = page.NextToken; page.NextToken == "" {
		c.next = nil
	}
	for _, found := range page.Events {
		e := new(trail.Event)
		if err := e.Parse([]byte(found.CloudTrailEvent)); err != nil {
			return err
		}
		if e.Matches(conditions) && !e.Matches([]trail.Condition{c.earlier}) {
			c.events = append(c.events, e)
		}
	}
	return nil
}
