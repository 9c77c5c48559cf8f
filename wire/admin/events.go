package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// MaxEventResources limits SearchEventsRequest.Resources.
const MaxEventResources = 100

// SearchEventsRequest searches the audit log. Of the events that LookupEvents shows the caller, it returns those
// that match every given condition, newest first.
type SearchEventsRequest struct {
	PersonFilter
	// Key is an ID, an ARN, or an alias with or without its prefix. An alias matches every key that it has referred to.
	Key *string `json:"key,omitempty"`
	// These are as in SearchAuditRequest, but Operation must be spelled exactly.
	Secret    *string `json:"secret,omitempty"`
	Parameter *string `json:"parameter,omitempty"`
	Principal *string `json:"principal,omitempty"`
	Operation *string `json:"operation,omitempty"`
	Since     *int64  `json:"since,omitempty"`
	Until     *int64  `json:"until,omitempty"`
	Limit     *int    `json:"limit,omitempty"`
	Marker    *string `json:"marker,omitempty"`
	// Resources are ARNs or names, of which an event must have one.
	Resources []string `json:"resources,omitempty"`
	// WholeLog extends a search for a person to all Regions and the whole audit log.
	WholeLog *bool `json:"wholeLog,omitempty"`
	// These are LookupEvents' attributes EventId, EventSource and ResourceType.
	EventID      *string `json:"eventId,omitempty"`
	Source       *string `json:"source,omitempty"`
	ResourceType *string `json:"resourceType,omitempty"`
	// Refused selects the calls that were refused or failed, or those that succeeded.
	Refused  *bool `json:"refused,omitempty"`
	ReadOnly *bool `json:"readOnly,omitempty"`
	// Denied, if true, is like Refused without the errors that only say "not found", and without dry runs that passed.
	Denied *bool `json:"denied,omitempty"`
	// HideLookups is as in SearchAuditRequest.
	HideLookups *bool `json:"hideLookups,omitempty"`
	// HideOwnReads leaves out only the lookups that were signed with the same temporary credentials.
	HideOwnReads *bool `json:"hideOwnReads,omitempty"`
	// ValuesRead asks for the secrets and parameters that a person read, instead of events. It covers the whole audit
	// log and all Regions. It requires a PersonFilter, and allows no other member except Marker.
	ValuesRead *bool `json:"valuesRead,omitempty"`
}

// SearchEventsResponse is a page of events. It may have few or none even if more follow.
type SearchEventsResponse struct {
	Events []FoundEvent `json:"events"`
	// SearchedTo is how far back the search has come.
	SearchedTo time.Time `json:"searchedTo"`
	// Incomplete is set if this node lacks a part of some node's audit log in the period.
	Incomplete bool `json:"incomplete,omitempty"`
	// AliasIncomplete is set if the alias may have referred to other keys too.
	AliasIncomplete bool   `json:"aliasIncomplete,omitempty"`
	NextMarker      string `json:"nextMarker,omitempty"`
	// ValuesRead is set if the request asked for it. SearchedTo on the last page is then where the audit log begins.
	ValuesRead *ValuesRead `json:"valuesRead,omitempty"`
}

// A FoundEvent is an audit record.
type FoundEvent struct {
	// Record is JSON in CloudTrail's format.
	Record string `json:"record"`
	// Resource is the first resource that the event names.
	Resource string `json:"resource,omitempty"`
	// Aliases has a current alias for each of the record's key ARNs. It requires kms:ListAliases.
	Aliases map[string]string `json:"aliases,omitempty"`
}

var ruleEventResources = wire.ListRule{Min: 1, Max: MaxEventResources, Element: &ruleSearchText}

func (v *SearchEventsRequest) check(c *wire.Checker) {
	c.OptionalText("key", v.Key, &ruleSearchText)
	c.OptionalText("secret", v.Secret, &ruleSearchText)
	c.OptionalText("parameter", v.Parameter, &ruleSearchText)
	c.OptionalText("principal", v.Principal, &ruleSearchText)
	v.PersonFilter.check(c)
	c.OptionalText("operation", v.Operation, &ruleSearchText)
	c.OptionalText("eventId", v.EventID, &ruleSearchText)
	c.OptionalText("source", v.Source, &ruleSearchText)
	c.OptionalText("resourceType", v.ResourceType, &ruleSearchText)
	c.Texts("resources", v.Resources, &ruleEventResources)
	c.Int("limit", v.Limit, &ruleSearchLimit)
	c.OptionalText("marker", v.Marker, &ruleSearchMarker)
}

// AppendJSON implements wire.Response.
func (v *SearchEventsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
