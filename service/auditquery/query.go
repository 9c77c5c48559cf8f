// Package auditquery turns the filters of an audit search into a query, for both search routes and for the
// commands that read a directory.
//
// Trust: a filter can only narrow the query that it is applied to, which says what the caller may see.
package auditquery

import (
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Filters returns the filters of a SearchAudit request, without its account and Region.
func Filters(in *admin.SearchAuditRequest) *admin.SearchEventsRequest {
	out := &admin.SearchEventsRequest{
		Key: in.Key, Secret: in.Secret, Parameter: in.Parameter, Operation: in.Operation, Denied: in.Denied, Since: in.Since, Until: in.Until,
		PersonFilter: in.PersonFilter, HideLookups: in.HideLookups,
	}
	if in.Principal != nil {
		out.Principal = new(principalName(*in.Principal))
	}
	if isSet(in.Refused) { // in SearchAudit, false selects everything
		out.Refused = in.Refused
	}
	return out
}

// Narrow adds the filters to a query. keys are the resource names that in.Key stands for, which depend on the
// aliases that the caller may see.
func Narrow(q *trail.Query, in *admin.SearchEventsRequest, keys []string) {
	if in.Since != nil {
		q.From = max(q.From, *in.Since)
	}
	if in.Until != nil {
		q.To = max(1, *in.Until)
	}
	secret := trail.Secret
	if in.Key != nil {
		Require(q, trail.ResourceName, keys...)
		secret = trail.ForSecret
	}
	for attribute, text := range map[trail.Attribute]*string{
		secret: in.Secret, trail.EventName: in.Operation, trail.EventID: in.EventID, trail.EventSource: in.Source, trail.ResourceType: in.ResourceType,
		trail.Subject: in.Subject,
	} {
		if text != nil {
			Require(q, attribute, *text)
		}
	}
	if in.Parameter != nil {
		path := strings.TrimPrefix(*in.Parameter, "/")
		Require(q, trail.Parameter, path, "/"+path)
	}
	if in.Resources != nil {
		Require(q, trail.ResourceName, in.Resources...)
	}
	if in.Principal != nil {
		Require(q, trail.Principal, principalName(*in.Principal))
	}
	if in.User != nil {
		Require(q, trail.User, principalName(*in.User))
	}
	if in.Issuer != nil {
		Require(q, trail.Issuer, trail.IssuerValue(*in.Issuer))
	}
	if in.Email != nil {
		Require(q, trail.Email, trail.EmailValue(*in.Email))
	}
	if in.ReadOnly != nil {
		Require(q, trail.ReadOnly, strconv.FormatBool(*in.ReadOnly))
	}
	if isSet(in.Refused) {
		Require(q, trail.Outcome, trail.OutcomeFailed, trail.OutcomeProbe)
	} else if in.Refused != nil {
		Require(q, trail.Outcome, trail.OutcomeSucceeded)
	}
	if isSet(in.Denied) {
		Require(q, trail.Outcome, trail.OutcomeFailed)
	}
	if isSet(in.HideLookups) {
		except := q.Except
		q.Except = func(e *trail.Event) bool { return (except != nil && except(e)) || IsLookup(e) }
	}
}

// RecordPerson adds a search's filters for a person to its own audit record.
func RecordPerson(in *admin.PersonFilter, p *audit.Params) {
	p.OptString("user", in.User)
	p.OptString("issuer", in.Issuer)
	p.OptString("subject", in.Subject)
	p.OptString("email", in.Email)
}

// Require limits a query to the events in which an attribute has one of the values.
func Require(q *trail.Query, a trail.Attribute, values ...string) {
	q.Conditions = append(q.Conditions, trail.Condition{Attribute: a, Values: values})
}

// RequireAliasChange limits a query to the events that can have an alias as a resource. The index skips
// most of its files for these. For an alias alone it would open them all, and select hundreds of blocks by chance.
func RequireAliasChange(q *trail.Query) {
	Require(q, trail.EventName, "CreateAlias", "UpdateAlias", "DeleteAlias", "RestoreBackup")
}

// IsAlias reports whether a key is given as an alias name with its prefix, or as an alias ARN.
func IsAlias(key string) bool {
	return strings.HasPrefix(key[strings.LastIndexByte(key, ':')+1:], kms.AliasPrefix)
}

func isSet(flag *bool) bool { return flag != nil && *flag }

// principalName returns the name under which a principal's records are indexed.
func principalName(text string) string {
	if strings.Contains(text, ":") || strings.HasSuffix(text, "/") {
		return text
	}
	return text[strings.LastIndexByte(text, '/')+1:]
}
