package console

import (
	"slices"

	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

// provider is the OpenID Connect provider in config.json. Its fields come from admin.SignOn.
type provider struct {
	Issuer      string   `json:"issuer"`
	ClientID    string   `json:"clientId"`
	Scopes      []string `json:"scopes"`
	Roles       []string `json:"roles"`
	AccountID   string   `json:"accountId,omitempty"`
	CLIClientID string   `json:"cliClientId,omitempty"`
	GroupsClaim string   `json:"groupsClaim,omitempty"`
	// ClaimWarning is set if people can commonly choose the value of GroupsClaim.
	ClaimWarning string `json:"claimWarning,omitempty"`
}

func newProvider(s *admin.SignOn) *provider {
	if s == nil {
		return nil
	}
	return &provider{
		Issuer: s.Issuer, ClientID: s.ClientID, Scopes: s.Scopes, Roles: append([]string{}, s.Roles...),
		AccountID: s.AccountID, CLIClientID: s.CLIClientID, GroupsClaim: s.GroupsClaim, ClaimWarning: teamclaims.Warning(s.GroupsClaim),
	}
}

// origins returns the origins that the page may connect to. s may be nil.
func origins(s *admin.SignOn) (all []string) {
	if s == nil {
		return nil
	}
	for _, address := range slices.Concat([]string{s.Issuer}, s.Origins) {
		if origin, ok := signon.Origin(address); ok && !slices.Contains(all, origin) {
			all = append(all, origin)
		}
	}
	return all
}
