package admin

import "time"

// The kinds of deadlines.
const (
	DeadlineKeyDeletion     = "key_deletion"     // a key that is in use is pending deletion
	DeadlineMaterialExpiry  = "material_expiry"  // imported material expires within 30 days
	DeadlineMaterialMissing = "material_missing" // a key that is in use has lost its imported material
	DeadlineKeyRotation     = "key_rotation"     // a key's rotation is overdue
	DeadlineSecretDeletion  = "secret_deletion"  // a secret that is in use is scheduled for deletion
	DeadlineSecretRotation  = "secret_rotation"  // a secret's rotation has failed or is overdue
	DeadlineParameterExpiry = "parameter_expiry" // a parameter expires within 30 days
)

// A Deadline is a coming deletion or expiration of a key, secret or parameter, or a missed rotation.
type Deadline struct {
	Kind string `json:"kind"`
	ARN  string `json:"arn"`
	// Name is a key's ID, or the name of a secret or parameter. Alias is a key's first alias.
	Name  string `json:"name"`
	Alias string `json:"alias,omitempty"`
	// Due is absent for missing material, and for a key whose deletion waits for its replicas.
	Due time.Time `json:"due,omitzero"`
	// LastUsed and LastRefused show that a resource is in use. Only deletions and missing material have them.
	// For a secret, LastUsed is only a day: its midnight UTC.
	LastUsed    time.Time `json:"lastUsed,omitzero"`
	LastRefused time.Time `json:"lastRefused,omitzero"`
	// Group is set if this is the most urgent of several deletions under one prefix. The others are not listed.
	Group *DeletionGroup `json:"group,omitempty"`
}

// A DeletionGroup sums up the deletions of the keys or secrets whose names are equal up to their last slash.
type DeletionGroup struct {
	// Prefix ends with a slash. A key's is that of its first alias, without "alias/".
	Prefix string `json:"prefix"`
	Count  int    `json:"count"`
	// FirstDue is the earliest date. It is absent if all wait for their replicas.
	FirstDue time.Time `json:"firstDue,omitzero"`
	// Urgent has the ARNs of the ten most urgent.
	Urgent []string `json:"urgent"`
}

// GetDeadlinesRequest asks for the deadlines of the keys, secrets or parameters of the caller's account in the
// call's Region.
type GetDeadlinesRequest struct{}

// GetDeadlinesResponse has the 100 most urgent deadlines of each kind.
type GetDeadlinesResponse struct {
	Deadlines []Deadline `json:"deadlines"`
	// Counts has the number of deadlines of each kind, including those that are not listed.
	Counts map[string]int `json:"counts"`
	// Denied has, by kind, the actions that the caller would need for a complete answer.
	Denied map[string][]string `json:"denied"`
	// Partial is set if there were too many keys to examine all.
	Partial bool `json:"partial,omitempty"`
}

// AppendJSON implements wire.Response.
func (v *GetDeadlinesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
