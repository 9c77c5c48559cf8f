package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

// ssoSetupCmd is "kmsd sso setup".
type ssoSetupCmd struct {
	target.Admin
	cli.Confirmation
	Issuer      string   `required:"" placeholder:"URL" help:"The provider's issuer URL, exactly as in its tokens."`
	Client      string   `required:"" placeholder:"ID" help:"ID of a public client with PKCE at the provider. Register one for each cluster."`
	CLIClient   string   `name:"cli-client" placeholder:"ID" help:"A separate client for kmsd login, if the provider needs one. Default: unchanged, or --client."`
	GroupsClaim string   `placeholder:"NAME" help:"The claim of the ID token that lists a person's groups. Default: unchanged, or groups."`
	Scope       []string `placeholder:"SCOPE" help:"The scopes to request, including openid. Default: unchanged, or openid, email, profile, and groups if the provider offers it."`
	Origin      []string `placeholder:"URL" help:"Further origins that the console may connect to. That of the token endpoint is added automatically, unless the keys are from oidc.keys."`
	IssuerCA    string   `name:"issuer-ca" placeholder:"FILE" help:"PEM file with the CA of the provider's certificate, if the nodes do not trust it."`
}

func (*ssoSetupCmd) Reach() target.Reach { return target.Cluster | target.Changes | target.NeedsURL }

// Run checks that the cluster gets the provider's keys, registers the provider and stores the settings. The
// settings come last, so that a repeated command still finds the previous clients.
func (c *ssoSetupCmd) Run(ctx context.Context, std *cli.Streams) error {
	if err := signon.Check(new(requestFor(c.settings(nil, new(admin.CheckSignOnResponse))))); err != nil {
		return cli.Usagef("%v", err)
	}
	ca, err := cli.ReadIssuerCA(c.IssuerCA)
	if err != nil {
		return err
	}
	change, err := beginSignOnChange(ctx, std, &c.Admin)
	if err != nil {
		return err
	}
	found, err := change.cluster.Do(ctx, admin.CheckSignOn, &admin.CheckSignOnRequest{Issuer: c.Issuer, CA: ca})
	if err != nil {
		return err
	}
	if found.Problem != "" {
		return fmt.Errorf("nothing was changed, because the cluster cannot get the keys of %s: %s", c.Issuer, found.Problem)
	}
	next := c.settings(change.before.Stored, found)
	if err := change.confirm(&c.Confirmation, next); err != nil {
		return err
	}
	if err := change.registerProvider(ctx, next, found.Thumbprints); err != nil {
		return change.failed(err)
	}
	if err := change.retireClients(ctx, next); err != nil {
		return change.failed(err)
	}
	if _, err := change.cluster.Do(ctx, admin.SetSignOn, new(requestFor(next))); err != nil {
		return change.failed(err)
	}
	change.steps = append(change.steps, "stored the settings")
	if !found.PinnedUntil.IsZero() {
		change.note("%s", cli.PinnedIssuerNotice(found.PinnedUntil))
	}
	change.note("At the provider, allow the redirect URIs %s/console/ and http://127.0.0.1:9499/callback.", change.cluster.Endpoint())
	change.note("To give a group access, run: kmsd team update TEAM --group GROUP")
	change.warnOfClaim(next.GroupsClaim)
	change.warnOfTwoSubjects(next, found.SubjectTypes)
	return change.report(ctx)
}

func (c *signOnChange) warnOfClaim(claim string) {
	if teamclaims.IsEmail(claim) {
		c.note("Warning: %s", teamclaims.VerificationWarning)
	}
	if warning := teamclaims.Warning(claim); warning != "" {
		c.note("Warning: %s", warning)
	}
}

// warnOfTwoSubjects warns if the console and terminals may know a person by different subjects. The
// provider's subject types are unknown if its keys are from a file.
func (c *signOnChange) warnOfTwoSubjects(s *admin.SignOn, subjectTypes []string) {
	if s.CLIClientID == s.ClientID || slices.Equal(subjectTypes, []string{"public"}) {
		return
	}
	cause := "If the provider uses pairwise subjects for these clients,"
	if slices.Equal(subjectTypes, []string{"pairwise"}) {
		cause = "The provider uses pairwise subjects, so"
	}
	c.note("Warning: %s a person has one subject in the console and another in terminals, and blocking one leaves the other working. "+
		"Block both, or use one client for both by passing the value of --client in --cli-client.", cause)
}

// settings completes the flags from the stored settings of the same issuer, and from its discovery document.
func (c *ssoSetupCmd) settings(stored *admin.SignOn, found *admin.CheckSignOnResponse) *admin.SignOn {
	s := admin.SignOn{AccountID: found.AccountID, Issuer: c.Issuer, Scopes: []string{"openid", "email", "profile"}}
	if slices.Contains(found.Scopes, "groups") {
		s.Scopes = append(s.Scopes, "groups")
	}
	if stored != nil && stored.Issuer == c.Issuer {
		s = *stored
	}
	if s.CLIClientID == s.ClientID {
		s.CLIClientID = c.Client
	}
	s.ClientID = c.Client
	s.CLIClientID = cmp.Or(c.CLIClient, s.CLIClientID)
	s.GroupsClaim = cmp.Or(c.GroupsClaim, s.GroupsClaim, signon.DefaultGroupsClaim)
	if len(c.Scope) > 0 {
		s.Scopes = c.Scope
	}
	if len(c.Origin) > 0 {
		s.Origins = c.Origin
	}
	own, _ := signon.Origin(c.Issuer)
	tokenEndpoint, _, _ := strings.Cut(found.TokenEndpoint, "?") // it may have a query (RFC 6749, section 3.2)
	if origin, ok := signon.Origin(tokenEndpoint); ok && origin != own && !slices.Contains(s.Origins, origin) {
		s.Origins = append(s.Origins, origin)
	}
	return &s
}

func requestFor(s *admin.SignOn) admin.SetSignOnRequest {
	return admin.SetSignOnRequest{
		Issuer: s.Issuer, ClientID: s.ClientID, CLIClientID: s.CLIClientID, GroupsClaim: s.GroupsClaim, Scopes: s.Scopes, Origins: s.Origins,
	}
}
