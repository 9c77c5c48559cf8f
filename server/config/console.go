package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
)

// Console configures the web console.
type Console struct {
	Enabled bool     `env:"ENABLED" default:"true" help:"Serve the web console at /console/ on the API addresses. With --console-enabled=false, this node serves neither the console nor its sign-in links."`
	Issuer  string   `env:"ISSUER" placeholder:"URL" help:"Issuer URL of the OpenID Connect provider that users sign in to the console with. It requires --console-client and --console-roles. Default: the provider of kmsd sso setup, if any."`
	Client  string   `env:"CLIENT" placeholder:"ID" help:"The console's client ID at that provider. Register it as a public client with PKCE, whose redirect URI is the console's URL."`
	Roles   []string `env:"ROLES" placeholder:"ARN" help:"ARNs of the roles that the sign-in page offers to the provider's users. Anyone can read this list. Each role's trust policy decides who may assume it."`
	Scopes  []string `env:"SCOPES" default:"openid,email,profile" help:"The scopes that the console requests from the provider. They must include openid."`
	Origins []string `env:"ORIGINS" placeholder:"URL" help:"Further origins of the provider that the console may connect to. Set it if the token endpoint is not at the issuer's origin."`
}

// SignOn returns the provider that these settings name, or nil. Its account is that of the first role.
func (c *Console) SignOn() *admin.SignOn {
	if c.Issuer == "" || len(c.Roles) == 0 {
		return nil
	}
	role, _ := awstypes.ParseARN(c.Roles[0])
	return &admin.SignOn{AccountID: role.Account, Issuer: c.Issuer, ClientID: c.Client, Scopes: c.Scopes, Roles: c.Roles, Origins: c.Origins}
}

// Check validates the settings.
func (c *Console) Check() error {
	_, validIssuer := signon.Origin(c.Issuer)
	switch {
	case c.Issuer == "" && c.Client == "" && len(c.Roles) == 0 && len(c.Origins) == 0:
		return nil
	case c.Issuer == "" || c.Client == "" || len(c.Roles) == 0:
		return errors.New("--console-issuer, --console-client and --console-roles must be set together")
	case !validIssuer:
		return errors.New("--console-issuer must be a URL such as https://login.example.com")
	case !slices.Contains(c.Scopes, "openid"):
		return errors.New("--console-scopes must include openid")
	case slices.ContainsFunc(c.Origins, func(s string) bool { return !signon.IsOrigin(s) }):
		return errors.New("--console-origins must be URLs without a path, such as https://tokens.example.com")
	}
	for _, role := range c.Roles {
		if !isRoleARN(role) {
			return fmt.Errorf("--console-roles: %q is not an ARN such as arn:aws:iam::123456789012:role/auditor", role)
		}
	}
	return nil
}

func isRoleARN(text string) bool {
	arn, ok := awstypes.ParseARN(text)
	name, isRole := strings.CutPrefix(arn.Resource, "role/")
	return ok && arn.Service == "iam" && arn.Region == "" && awstypes.ValidAccount(arn.Account) && isRole && name != ""
}
