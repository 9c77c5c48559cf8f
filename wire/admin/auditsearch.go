package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// MaxSearchAuditLimit is the maximum number of records in a SearchAudit page.
const MaxSearchAuditLimit = 500

// SearchAuditRequest returns the records of all accounts and nodes that match every given condition, newest first.
type SearchAuditRequest struct {
	PersonFilter
	// Key is an ID, an ARN or an alias. An alias matches every key that it has referred to.
	Key *string `json:"key,omitempty"`
	// Secret and Parameter are names or ARNs. With Key, Secret also selects the calls of KMS for that secret.
	Secret    *string `json:"secret,omitempty"`
	Parameter *string `json:"parameter,omitempty"`
	// Principal is the name of a user, a role or a session, an ARN, an access key, an account or a service.
	// It also matches the values of PersonFilter's User, Subject and Email.
	Principal *string `json:"principal,omitempty"`
	Operation *string `json:"operation,omitempty"`
	Account   *string `json:"account,omitempty"`
	Region    *string `json:"region,omitempty"`
	// Refused asks only for calls that were refused or failed.
	Refused *bool `json:"refused,omitempty"`
	// Denied, if true, is like Refused without the errors that only say "not found", and without dry runs that passed.
	Denied *bool `json:"denied,omitempty"`
	// HideLookups leaves out the successful reads of settings, such as DescribeKey.
	HideLookups *bool `json:"hideLookups,omitempty"`
	// Since and Until are inclusive bounds, in Unix seconds.
	Since *int64 `json:"since,omitempty"`
	Until *int64 `json:"until,omitempty"`
	// Limit is the maximum number of records in the page. The default is MaxSearchAuditLimit.
	Limit *int `json:"limit,omitempty"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
	// VerifyBefore names a record as RECORD:HASH. Instead of searching, the node then reads that record and a
	// limited number of earlier ones in any log or copy, and checks their chain. Other members are ignored.
	VerifyBefore *string `json:"verifyBefore,omitempty"`
}

// SearchAuditResponse is a page of records. It may have few or none even if more follow, because
// the work and size of a page are limited.
type SearchAuditResponse struct {
	// Records are JSON lines, exactly as they appear in the logs.
	Records []string `json:"records"`
	// Aliases has a current alias for each of the records' key ARNs that has one.
	Aliases map[string]string `json:"aliases,omitempty"`
	// Missing lists the parts of logs in the requested period that this node does not have. It is
	// set on the first page. A later page may have a newer list.
	Missing []MissingRecords `json:"missing,omitempty"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
	// SearchedTo is how far back the search has come. It is set with NextMarker.
	SearchedTo time.Time `json:"searchedTo,omitzero"`
	// VerifiedAfter answers VerifyBefore in the same format: the node has every record after this one, up to
	// that one. They are equal if it lacks that record.
	VerifiedAfter string `json:"verifiedAfter,omitempty"`
}

var (
	ruleSearchText   = wire.TextRule{Min: 1, Max: 2048}
	ruleSearchLimit  = wire.IntRule{Min: 1, Max: MaxSearchAuditLimit}
	ruleSearchMarker = wire.TextRule{Min: 1, Max: 256, Pattern: matching("[a-zA-Z0-9_-]+")}
)

func (v *SearchAuditRequest) check(c *wire.Checker) {
	c.OptionalText("key", v.Key, &ruleSearchText)
	c.OptionalText("secret", v.Secret, &ruleSearchText)
	c.OptionalText("parameter", v.Parameter, &ruleSearchText)
	c.OptionalText("principal", v.Principal, &ruleSearchText)
	v.PersonFilter.check(c)
	c.OptionalText("region", v.Region, &ruleSearchText)
	c.OptionalText("operation", v.Operation, &ruleSearchText)
	c.OptionalText("account", v.Account, &ruleAccountID)
	c.Int("limit", v.Limit, &ruleSearchLimit)
	c.OptionalText("marker", v.Marker, &ruleSearchMarker)
	c.OptionalText("verifyBefore", v.VerifyBefore, &ruleSearchText)
}

// AppendJSON implements wire.Response. It does not escape HTML, which could make a record six times
// as long.
func (v *SearchAuditResponse) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"records":[`...)
	for i, record := range v.Records {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = wire.AppendString(dst, record)
	}
	dst = append(dst, ']')
	if len(v.Aliases) > 0 {
		dst = appendJSON(append(dst, `,"aliases":`...), v.Aliases)
	}
	if len(v.Missing) > 0 {
		dst = appendJSON(append(dst, `,"missing":`...), v.Missing)
	}
	if v.NextMarker != "" {
		dst = wire.AppendString(append(dst, `,"nextMarker":`...), v.NextMarker)
	}
	if !v.SearchedTo.IsZero() {
		dst = appendJSON(append(dst, `,"searchedTo":`...), v.SearchedTo)
	}
	if v.VerifiedAfter != "" {
		dst = wire.AppendString(append(dst, `,"verifiedAfter":`...), v.VerifiedAfter)
	}
	return append(dst, '}')
}
