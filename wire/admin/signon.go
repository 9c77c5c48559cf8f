package admin

import (
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/wire"
)

// SignOn says where people sign in. None of its fields is secret.
type SignOn struct {
	// AccountID is the account that has the provider and the teams.
	AccountID string `json:"accountId"`
	Issuer    string `json:"issuer"`
	// ClientID is the console's client, and CLIClientID that of terminals. They may be the same.
	ClientID    string   `json:"clientId"`
	CLIClientID string   `json:"cliClientId"`
	GroupsClaim string   `json:"groupsClaim"`
	Scopes      []string `json:"scopes"`
	// Origins are those that the console connects to, besides the issuer's.
	Origins []string `json:"origins,omitempty"`
	// Roles are the ARNs in the setting console.roles.
	Roles []string `json:"roles,omitempty"`
}

// ProviderName returns the issuer without its scheme and default port, which is the prefix of its condition keys.
func (s *SignOn) ProviderName() string {
	_, name, _ := strings.Cut(s.Issuer, "://")
	host, _, _ := strings.Cut(name, "/")
	return strings.TrimSuffix(host, ":443") + name[len(host):]
}

// ProviderARN returns the ARN of the issuer's IAM provider.
func (s *SignOn) ProviderARN() string {
	return "arn:aws:iam::" + s.AccountID + ":oidc-provider/" + s.ProviderName()
}

// Audiences returns the distinct client IDs.
func (s *SignOn) Audiences() []string { return slices.Compact([]string{s.ClientID, s.CLIClientID}) }

// GetSignOnRequest asks for the sign-on settings.
type GetSignOnRequest struct{}

// GetSignOnResponse has the sign-on settings of the node that responds.
type GetSignOnResponse struct {
	// Active is what clients use, or nil without single sign-on.
	Active *SignOn `json:"active,omitempty"`
	// Stored is what SetSignOn has stored, or nil.
	Stored *SignOn `json:"stored,omitempty"`
	// FromSettings is set if Active comes from the node's console.* settings.
	FromSettings bool `json:"fromSettings,omitempty"`
}

// SetSignOnRequest stores the sign-on settings. The operator account must have an IAM provider with the issuer and
// the clients. The fields are those of SignOn.
type SetSignOnRequest struct {
	Issuer      string   `json:"issuer"`
	ClientID    string   `json:"clientId"`
	CLIClientID string   `json:"cliClientId"`
	GroupsClaim string   `json:"groupsClaim"`
	Scopes      []string `json:"scopes"`
	Origins     []string `json:"origins,omitempty"`
}

// DeleteSignOnRequest removes the stored sign-on settings. It leaves the IAM provider as it is.
type DeleteSignOnRequest struct{}

// ChangeSignOnResponse means that every node has the change.
type ChangeSignOnResponse struct{}

// CheckSignOnRequest makes the cluster fetch an issuer's keys, and changes nothing.
type CheckSignOnRequest struct {
	Issuer string `json:"issuer"`
	// CA holds the CAs of the provider's certificate, in PEM. The default is the system's CAs, and the
	// thumbprints of the operator account's provider.
	CA string `json:"ca,omitempty"`
}

// CheckSignOnResponse is the result of that attempt.
type CheckSignOnResponse struct {
	AccountID string `json:"accountId"`
	// Problem says why the cluster has no keys, and what to change. It is empty on success.
	Problem string `json:"problem,omitempty"`
	// Thumbprints are what an IAM provider needs to trust the servers that CA has verified.
	Thumbprints []string `json:"thumbprints,omitempty"`
	// PinnedUntil is set if a thumbprint is that of a server's own certificate, and is its expiry.
	PinnedUntil time.Time `json:"pinnedUntil,omitzero"`
	// TokenEndpoint, Scopes and SubjectTypes are from the provider's discovery document, unless the keys are from a file.
	TokenEndpoint string   `json:"tokenEndpoint,omitempty"`
	Scopes        []string `json:"scopes,omitempty"`
	SubjectTypes  []string `json:"subjectTypes,omitempty"`
}

// ListOwnTeamsRequest asks which teams the holder of an ID token belongs to.
type ListOwnTeamsRequest struct {
	// Token is an ID token of one of the account's providers.
	Token wire.SensitiveString `json:"token"`
	// AccountID defaults to that of the active sign-on settings, or else the operator account.
	AccountID *string `json:"accountId,omitempty"`
}

// ListOwnTeamsResponse has the token's verified claims, and the teams whose trust policies admit it.
type ListOwnTeamsResponse struct {
	AccountID string    `json:"accountId"`
	Subject   string    `json:"subject"`
	Email     string    `json:"email,omitempty"`
	Groups    []string  `json:"groups"`
	Teams     []OwnTeam `json:"teams"`
}

// OwnTeam is a team's role.
type OwnTeam struct {
	Name    string `json:"name"`
	RoleARN string `json:"roleArn"`
}

var (
	ruleSignOnText = wire.TextRule{Min: 1, Max: 255}
	ruleSignOnCA   = wire.TextRule{Max: 32 << 10}
)

func (v *SetSignOnRequest) check(c *wire.Checker) {
	requiredText(c, "issuer", v.Issuer, &ruleSignOnText)
	requiredText(c, "clientId", v.ClientID, &ruleSignOnText)
	requiredText(c, "cliClientId", v.CLIClientID, &ruleSignOnText)
	requiredText(c, "groupsClaim", v.GroupsClaim, &ruleSignOnText)
}

func (v *CheckSignOnRequest) check(c *wire.Checker) {
	requiredText(c, "issuer", v.Issuer, &ruleSignOnText)
	c.OptionalText("ca", &v.CA, &ruleSignOnCA)
}

// The token has no constraints, because their errors quote values.
func (v *ListOwnTeamsRequest) check(c *wire.Checker) {
	c.Required("token", v.Token != "")
	c.OptionalText("accountId", v.AccountID, &ruleAccountID)
}

// AppendJSON implements wire.Response.
func (v *GetSignOnResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ChangeSignOnResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *CheckSignOnResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ListOwnTeamsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
