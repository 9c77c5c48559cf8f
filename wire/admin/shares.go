package admin

import "github.com/kmsd/kmsd/wire"

// The values of ShareHolder.Kind.
const (
	HolderUser    = "user"
	HolderTeam    = "team"
	HolderApp     = "app"
	HolderAccount = "account"
)

// The levels of a share. A holder has at most one level of use, and independently LevelAdmin.
const (
	LevelUse     = "use"
	LevelEncrypt = "encrypt"
	LevelDecrypt = "decrypt"
	LevelSign    = "sign"
	LevelVerify  = "verify"
	LevelAdmin   = "admin"
)

// MaxShareHolders bounds the holders of one request.
const MaxShareHolders = 100

// A ShareHolder is someone with whom a key can be shared.
type ShareHolder struct {
	Kind string `json:"kind"`
	// Name is a name or an account's ID, or the ARN of a user or role of the key's account.
	Name string `json:"name"`
}

// ListKeySharesRequest lists the shares of a key.
type ListKeySharesRequest struct {
	KeyID string `json:"keyId"` // a key ID or ARN
}

// ListKeySharesResponse lists the shares in a key's policy.
type ListKeySharesResponse struct {
	Shares []KeyShare `json:"shares"`
	// Levels are those at which the key can be shared. An AWS managed key has none.
	Levels []string `json:"levels"`
	// Edited has the Sids of the shares' statements that were changed by other means. Shares omits their holders.
	Edited []string `json:"edited,omitempty"`
}

// A KeyShare is one level of one holder.
type KeyShare struct {
	ShareHolder
	Level string `json:"level"`
	// GroupID is the value of kmsd:PrincipalGroupIds for a team's local members.
	GroupID string `json:"groupId,omitempty"`
	// RunBy is the team that runs an application. Its members can use the share too.
	RunBy string `json:"runBy,omitempty"`
}

// ChangeKeySharesRequest adds or removes shares of a key.
type ChangeKeySharesRequest struct {
	KeyID string        `json:"keyId"` // a key ID or ARN
	Who   []ShareHolder `json:"who"`
	// Level defaults to LevelUse. A removal ends all levels, unless it names LevelAdmin.
	Level  *string `json:"level,omitempty"`
	Remove *bool   `json:"remove,omitempty"`
}

// ChangeKeySharesResponse has no members.
type ChangeKeySharesResponse struct{}

// CheckKeySharesRequest asks whether the holders' access is now what a change was meant to leave.
type CheckKeySharesRequest struct {
	ChangeKeySharesRequest
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// CheckKeySharesResponse is one page. Several pages can have the same finding.
type CheckKeySharesResponse struct {
	// Confirmed is set if all findings are notes. The change had its effect only if every page says so.
	Confirmed  bool           `json:"confirmed"`
	Findings   []ShareFinding `json:"findings"`
	NextMarker string         `json:"nextMarker,omitempty"`
}

// A ShareFinding is a reason why a change lacks its effect, or a note.
type ShareFinding struct {
	// Kind is share, iam-policy, statement, grant, administration, replica, denied or unchecked. That of a
	// note is conditional, other-grants, values, account, team, run-by, administration or handwritten.
	Kind string `json:"kind"`
	Note bool   `json:"note,omitempty"`
	Text string `json:"text"`
	// Remedy is a command if it begins with "kmsd ", and otherwise a sentence.
	Remedy string `json:"remedy,omitempty"`
}

var (
	ruleHolders    = wire.ListRule{Min: 1, Max: MaxShareHolders}
	ruleHolderKind = wire.TextRule{Values: []string{HolderUser, HolderTeam, HolderApp, HolderAccount}}
	ruleHolderName = wire.TextRule{Min: 1, Max: 640, Pattern: rulePrincipal.Pattern}
	ruleShareLevel = wire.TextRule{Values: []string{LevelUse, LevelEncrypt, LevelDecrypt, LevelSign, LevelVerify, LevelAdmin}}
)

func (v *ListKeySharesRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &rulePolicyKeyID)
}

func (v *ChangeKeySharesRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &rulePolicyKeyID)
	c.OptionalText("level", v.Level, &ruleShareLevel)
	c.Required("who", v.Who != nil)
	c.List("who", v.Who != nil, len(v.Who), &ruleHolders)
	for i := range v.Who {
		c.EnterElement("who", i)
		requiredText(c, "kind", v.Who[i].Kind, &ruleHolderKind)
		requiredText(c, "name", v.Who[i].Name, &ruleHolderName)
		c.Leave()
	}
}

func (v *CheckKeySharesRequest) check(c *wire.Checker) {
	v.ChangeKeySharesRequest.check(c)
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

// AppendJSON implements wire.Response.
func (v *ListKeySharesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ChangeKeySharesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *CheckKeySharesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
