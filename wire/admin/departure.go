package admin

import (
	"slices"
	"time"

	"github.com/kmsd/kmsd/wire"
)

// GetDepartureReportRequest lists what remains to be done in the caller's account when a person leaves, before or
// after their access has ended. It needs User, or Issuer and Subject, or Identity.
type GetDepartureReportRequest struct {
	// User is an IAM user's unique ID, or the ARN of the root user of the caller's account.
	User *string `json:"user,omitempty"`
	// UserARN finds a deleted user in the conditions of policies. The default is the ARN in the user's audit records.
	UserARN *string `json:"userArn,omitempty"`
	Issuer  *string `json:"issuer,omitempty"`
	Subject *string `json:"subject,omitempty"`
	// Identity is the unique ID of an existing user or role, such as an application's. A team's role stands for the
	// whole team. The report then has only the Dependents that need a repair before it is deleted.
	Identity *string `json:"identity,omitempty"`
	// Shares asks for the Identity's Shares instead of its Dependents.
	Shares *bool `json:"shares,omitempty"`
	// References makes the Dependents all resources whose policies or grants name the Identity, except in a key share.
	// Their Effect is then NamedInPolicy or NamedInGrant.
	References *bool `json:"references,omitempty"`
	// Teams asks only for the person's Teams. A node of f8cddcc2 refuses it.
	Teams  *bool   `json:"teams,omitempty"`
	Marker *string `json:"marker,omitempty"`
}

// GetDepartureReportResponse is a page of the report. An item can appear on several pages, and a page may
// be empty even if more follow.
type GetDepartureReportResponse struct {
	// Ended is when the user was deleted or the subject was blocked, if the caller can know. It is on the page that
	// completes NotEnded, and absent if they may have kept another way into the account.
	Ended time.Time `json:"ended,omitzero"`
	// Values are the secrets and parameters that the person read or stored. See ValueRead.Merge.
	Values []ValueRead `json:"values,omitempty"`
	// Since is where the audit log begins. It is on the page that completes the Values.
	Since time.Time `json:"since,omitzero"`
	// NotSearched has a sentence for each reason why Values may be missing.
	NotSearched []string `json:"notSearched,omitempty"`

	NotEnded   []Leftover        `json:"notEnded,omitempty"`
	Dependents []PersonDependent `json:"dependents,omitempty"`
	Keys       []KeyUsed         `json:"keys,omitempty"`
	Shares     []HeldShare       `json:"shares,omitempty"`
	// NotChecked has a sentence for each reason why those four may be incomplete.
	NotChecked []string `json:"notChecked,omitempty"`

	// Teams are those to which the person belongs, or has belonged according to the audit log.
	Teams []string `json:"teams,omitempty"`
	// AnyTeam is set instead if their teams are unknown, as a subject's are. They may then have belonged to any.
	AnyTeam bool `json:"anyTeam,omitempty"`

	// Addresses are those of the calls that this page has searched.
	Addresses []AddressUsed `json:"addresses,omitzero"`
	// MoreAddresses is set if there were more than MaxAddresses.
	MoreAddresses bool `json:"moreAddresses,omitempty"`

	NextMarker string `json:"nextMarker,omitempty"`
}

// MaxAddresses bounds the addresses of a report.
const MaxAddresses = 100

// An AddressUsed is an IP address from which a person has read or stored a value, used a key, or set something up.
type AddressUsed struct {
	Address  string    `json:"address"`
	FirstUse time.Time `json:"firstUse"`
	LastUse  time.Time `json:"lastUse"`
}

// Merge adds other uses of the same address. a may be the zero value.
func (a *AddressUsed) Merge(other *AddressUsed) {
	a.Address = other.Address
	if a.FirstUse.IsZero() || other.FirstUse.Before(a.FirstUse) {
		a.FirstUse = other.FirstUse
	}
	if other.LastUse.After(a.LastUse) {
		a.LastUse = other.LastUse
	}
}

// A Leftover is a call whose effect can outlast its caller's access. Region, Operation and What identify it.
type Leftover struct {
	Time      time.Time `json:"time"`
	Region    string    `json:"region"`
	Operation string    `json:"operation"`
	What      string    `json:"what"`
	Remedy    string    `json:"remedy"`
	EventID   string    `json:"eventId"`
	// Alias is that of the key in What. It requires kms:ListAliases.
	Alias string `json:"alias,omitempty"`
}

// A PersonDependent is a key, secret, parameter or role on which something stops working or stops applying
// without a person.
type PersonDependent struct {
	ARN string `json:"arn"`
	// Alias is that of a key. It requires kms:ListAliases.
	Alias string `json:"alias,omitempty"`
	// Effect says what changes, and what to do.
	Effect string `json:"effect"`
}

// The ways in which a resource can name an identity.
const (
	NamedInPolicy = "policy"
	NamedInGrant  = "grant"
)

// A HeldShare is one level at which a key is shared with a user, an application or a team.
type HeldShare struct {
	Key string `json:"key"` // an ARN
	// Alias requires kms:ListAliases.
	Alias string `json:"alias,omitempty"`
	Level string `json:"level"`
}

// A KeyUsed is a key that a person used directly, and not through a secret or a parameter.
type KeyUsed struct {
	ARN string `json:"arn"`
	// Alias requires kms:ListAliases.
	Alias      string    `json:"alias,omitempty"`
	Operations []string  `json:"operations"`
	LastUse    time.Time `json:"lastUse"`
}

// Merge adds other uses of the same key. k may be the zero value.
func (k *KeyUsed) Merge(other *KeyUsed) {
	k.ARN = other.ARN
	k.Alias = other.Alias
	k.Operations = append(k.Operations, other.Operations...)
	slices.Sort(k.Operations)
	k.Operations = slices.Compact(k.Operations)
	if other.LastUse.After(k.LastUse) {
		k.LastUse = other.LastUse
	}
}

func (v *GetDepartureReportRequest) check(c *wire.Checker) {
	c.OptionalText("user", v.User, &ruleSearchText)
	c.OptionalText("userArn", v.UserARN, &ruleSearchText)
	c.OptionalText("issuer", v.Issuer, &ruleSearchText)
	c.OptionalText("subject", v.Subject, &ruleSearchText)
	c.OptionalText("identity", v.Identity, &ruleSearchText)
	c.OptionalText("marker", v.Marker, &rulePersonMarker)
}

// AppendJSON implements wire.Response.
func (v *GetDepartureReportResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
