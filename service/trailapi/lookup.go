package trailapi

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

const (
	// maxResults is both the maximum and the default number of events on a page.
	maxResults = 50
	// lookBack is how far back events are found.
	lookBack = 90 * 24 * time.Hour
	// maxValue is the longest value of an attribute, by AWS's count (AWS CloudTrail: "LookupAttribute").
	maxValue = 2000
	// insight is the category of the events with which CloudTrail reports unusual activity.
	insight = "insight"
)

// attributes maps the names of lookup attributes to those of package search.
var attributes = map[string]search.Attribute{
	"EventId": search.EventID, "EventName": search.EventName, "ReadOnly": search.ReadOnly, "Username": search.Username,
	"ResourceType": search.ResourceType, "ResourceName": search.ResourceName, "EventSource": search.EventSource, "AccessKeyId": search.AccessKeyID,
}

// checkLookup rejects the same requests as AWS, with CloudTrail's own error codes.
func checkLookup(in *wire.LookupEventsRequest, now int64) error {
	for _, a := range firstAttribute(in) {
		if attributes[a.AttributeKey] == 0 {
			return refusal(awstypes.CodeInvalidLookupAttributes,
				"The attribute key is not one of EventId, EventName, ReadOnly, Username, ResourceType, ResourceName, EventSource and AccessKeyId.")
		}
		if n := length(a.AttributeValue); n == 0 || n > maxValue {
			return refusal(awstypes.CodeInvalidLookupAttributes, "The attribute value must have 1 to 2000 characters.")
		}
		if a.AttributeKey == "ReadOnly" && a.AttributeValue != "true" && a.AttributeValue != "false" {
			return refusal(awstypes.CodeInvalidLookupAttributes, "The value of the attribute ReadOnly must be true or false.")
		}
	}
	switch {
	case in.StartTime != nil && in.EndTime != nil && in.StartTime.After(*in.EndTime):
		return refusal(awstypes.CodeInvalidTimeRange, "The start time is after the end time.")
	case in.StartTime != nil && in.StartTime.Unix() > now/1000:
		return refusal(awstypes.CodeInvalidTimeRange, "The start time is in the future.")
	case in.MaxResults != nil && (*in.MaxResults < 1 || *in.MaxResults > maxResults):
		return refusal(awstypes.CodeInvalidMaxResults, "The maximum number of results must be between 1 and 50.")
	case in.EventCategory != nil && *in.EventCategory != insight:
		return refusal(awstypes.CodeInvalidEventCategory, "The event category must be insight, or absent for management events.")
	}
	return nil
}

// firstAttribute returns the attribute that counts, if there is one: AWS ignores all but the first.
func firstAttribute(in *wire.LookupEventsRequest) []wire.LookupAttribute {
	return in.LookupAttributes[:min(1, len(in.LookupAttributes))]
}

func refusal(code, message string) error { return &awstypes.Error{Code: code, Message: message} }

// length counts characters as AWS does: some count twice.
func length(value string) (n int) {
	for _, r := range value {
		n++
		switch r {
		case '_', ' ', ',', '\n':
			n++
		}
	}
	return n
}

// lookupEvents returns the account's own events in the call's Region, newest first.
func (a api) lookupEvents(ctx context.Context, r *service.Request, in *wire.LookupEventsRequest) (*wire.LookupEventsResponse, error) {
	out := &wire.LookupEventsResponse{Events: []wire.Event{}}
	if in.EventCategory != nil { // kmsd has no events of that kind
		return out, nil
	}
	token := token{r.Principal.Account, r.Region, in}
	before, err := token.open(in.NextToken)
	if err != nil {
		return nil, err
	}
	page, err := a.search(ctx, query(r, in, before))
	if err != nil {
		return nil, err
	}
	var e search.Event
	var budget service.PageLimit
	for i, found := range page.Events {
		if err := e.Parse(found.Line); err != nil {
			return nil, fmt.Errorf("reading event %d of %s: %w", found.Seq, found.Log, err)
		}
		event := show(&e)
		fits := budget.Take(event)
		if !fits {
			page.Next = &page.Events[i-1].Place
			break
		}
		out.Events = append(out.Events, event)
	}
	out.NextToken = token.make(page.Next)
	return out, nil
}

func query(r *service.Request, in *wire.LookupEventsRequest, before *search.Place) *search.Query {
	now := time.UnixMilli(r.Now)
	q := &search.Query{
		Conditions: []search.Condition{
			{Attribute: search.Account, Values: []string{r.Principal.Account}},
			{Attribute: search.Region, Values: regions(r)},
		},
		From: now.Add(-lookBack).Unix(), Limit: maxResults, Before: before,
	}
	for _, a := range firstAttribute(in) {
		q.Conditions = append(q.Conditions, search.Condition{Attribute: attributes[a.AttributeKey], Values: []string{a.AttributeValue}})
	}
	if in.StartTime != nil { // event times have a resolution of one second
		q.From = max(q.From, in.StartTime.Unix())
	}
	if in.EndTime != nil {
		q.To = max(1, in.EndTime.Unix())
	}
	if in.MaxResults != nil {
		q.Limit = *in.MaxResults
	}
	return q
}

// regions returns the Regions whose events the call returns. Stored data may have a Region name
// that nobody would guess, as from a time when the cluster served every Region. So
// us-east-1 also returns the events of Regions that AWS does not have, unless the cluster's Region
// list includes such names and so keeps them separate.
func regions(r *service.Request) []string {
	isCustom := func(name string) bool { return !audit.IsAWSRegion(name) }
	if r.Region == audit.GlobalRegion && !slices.ContainsFunc(r.View.Config().Regions.Names(), isCustom) {
		return []string{r.Region, search.CustomRegion}
	}
	return []string{r.Region}
}

// show renders an event for the response.
func show(e *search.Event) wire.Event {
	out := wire.Event{
		EventId: text(e.ID), EventName: text(e.Name), ReadOnly: new(strconv.FormatBool(e.ReadOnly)), AccessKeyId: text(e.Caller.AccessKeyID),
		EventTime: new(time.Unix(e.Time, 0)), EventSource: text(e.Source), Username: text(e.Caller.Username()),
		Resources: []wire.Resource{}, CloudTrailEvent: text(search.Record(e.Line)),
	}
	for _, t := range e.ResourceRefs() {
		out.Resources = append(out.Resources, wire.Resource{ResourceType: text(t.Type), ResourceName: text(t.Name)})
	}
	return out
}

// text converts a field of an event to a string, or to nil if the field is absent.
func text(b []byte) *string {
	if b == nil {
		return nil
	}
	return new(string(b))
}
