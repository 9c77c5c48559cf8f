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
func Narrow(q *search.Query, in *admin.SearchEventsRequest, keys []string) {
	if in.Since != nil {
		q.From = max(q.From, *in.Since)
	}
	if in.Until != nil {
		q.To = max(1, *in.Until)
	}
	secret := search.Secret
	if in.Key != nil {
		Require(q, search.ResourceName, keys...)
		secret = search.ForSecret
	}
	for attribute, text := range map[search.Attribute]*string{
		secret: in.Secret, search.EventName: in.Operation, search.EventID: in.EventID, search.EventSource: in.Source, search.ResourceType: in.ResourceType,
		search.Subject: in.Subject,
	} {
		if text != nil {
			Require(q, attribute, *text)
		}
	}
	if in.Parameter != nil {
		path := strings.TrimPrefix(*in.Parameter, "/")
		Require(q, search.Parameter, path, "/"+path)
	}
	if in.Resources != nil {
		Require(q, search.ResourceName, in.Resources...)
	}
	if in.Principal != nil {
		Require(q, search.Principal, principalName(*in.Principal))
	}
	if in.User != nil {
		Require(q, search.User, principalName(*in.User))
	}
	if in.Issuer != nil {
		Require(q, search.Issuer, search.IssuerValue(*in.Issuer))
	}
	if in.Email != nil {
		Require(q, search.Email, search.EmailValue(*in.Email))
	}
	if in.ReadOnly != nil {
		Require(q, search.ReadOnly, strconv.FormatBool(*in.ReadOnly))
	}
	if isSet(in.Refused) {
		Require(q, search.Outcome, search.OutcomeFailed, search.OutcomeProbe)
	} else if in.Refused != nil {
		Require(q, search.Outcome, search.OutcomeSucceeded)
	}
	if isSet(in.Denied) {
		Require(q, search.Outcome, search.OutcomeFailed)
	}
	if isSet(in.HideLookups) {
		except := q.Except
		q.Except = func(e *search.Event) bool { return (except != nil && except(e)) || IsLookup(e) }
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
func Require(q *search.Query, a search.Attribute, values ...string) {
	q.Conditions = append(q.Conditions, search.Condition{Attribute: a, Values: values})
}

// RequireAliasChange limits a query to the events that can have an alias as a resource. The index skips
// most of its files for these. For an alias alone it would open them all, and select hundreds of blocks by chance.
func RequireAliasChange(q *search.Query) {
	Require(q, search.EventName, "CreateAlias", "UpdateAlias", "DeleteAlias", "DeleteKey", "RestoreBackup")
}

// IsAlias reports whether a key is given as an alias name with its prefix, or as an alias ARN.
func IsAlias(key string) bool {
	return strings.HasPrefix(key[strings.LastIndexByte(key, ':')+1:], awstypes.AliasPrefix)
}

func isSet(flag *bool) bool { return flag != nil && *flag }

// principalName returns the name under which a principal's records are indexed.
func principalName(text string) string {
	if strings.Contains(text, ":") || strings.HasSuffix(text, "/") {
		return text
	}
	return text[strings.LastIndexByte(text, '/')+1:]
}
