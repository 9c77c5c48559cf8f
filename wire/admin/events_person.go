package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// A PersonFilter selects a person's audit records, including those of their role sessions. It never matches a name
// that a caller chose for a session.
type PersonFilter struct {
	// User is an IAM user's name, ARN or unique ID.
	User *string `json:"user,omitempty"`
	// Issuer is an identity provider's URL or ARN.
	Issuer  *string `json:"issuer,omitempty"`
	Subject *string `json:"subject,omitempty"`
	// Email is an address that the provider verified. The case of ASCII letters does not matter.
	Email *string `json:"email,omitempty"`
}

func (v *PersonFilter) check(c *wire.Checker) {
	c.OptionalText("user", v.User, &ruleSearchText)
	c.OptionalText("issuer", v.Issuer, &ruleSearchText)
	c.OptionalText("subject", v.Subject, &ruleSearchText)
	c.OptionalText("email", v.Email, &ruleSearchText)
}

// ValuesRead summarizes one page of a person's audit records.
type ValuesRead struct {
	// Values leaves out what no longer exists. A value can appear on several pages.
	Values []ValueRead `json:"values"`
	// NotSearched has a sentence for each reason why values may be missing.
	NotSearched []string `json:"notSearched,omitempty"`
}

// A ValueRead is a secret or a parameter whose value a person read.
type ValueRead struct {
	Type     string    `json:"type"` // secret or parameter
	Name     string    `json:"name"`
	Region   string    `json:"region"`
	ARN      string    `json:"arn"`
	LastRead time.Time `json:"lastRead"`
	State    string    `json:"state"`
	// Stored is set if they stored a version, which only a departure report counts as a read.
	Stored bool `json:"stored,omitempty"`
}

// These are the states of a ValueRead. Among the states of several reads, the first in this list applies.
const (
	// ReadUnchanged means that the person read the current value.
	ReadUnchanged = "unchanged"
	// ReadUnknown means that the current value may be one that the person read.
	ReadUnknown = "unknown"
	ReadChanged = "changed"
)

// Merge adds another read of the same secret or parameter.
func (v *ValueRead) Merge(other *ValueRead) {
	v.Stored = v.Stored || other.Stored
	if other.LastRead.After(v.LastRead) {
		v.LastRead = other.LastRead
	}
	if v.State == ReadChanged || other.State == ReadUnchanged {
		v.State = other.State
	}
}
