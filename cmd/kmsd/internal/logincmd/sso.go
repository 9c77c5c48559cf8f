package logincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// ssoFlags are the flags of a login through an identity provider.
type ssoFlags struct {
	SSO             bool     `name:"sso" help:"Sign in at the identity provider with a browser, instead of giving an access key."`
	Device          bool     `help:"With --sso, show a code to enter in a browser on any machine, for example over SSH."`
	Team            string   `placeholder:"NAME" help:"The team whose rights the profile gets. Default: its current team, or your only one."`
	Role            string   `placeholder:"ARN" help:"Assume this role instead of a team's. A name is enough for those in console.roles."`
	Port            uint16   `help:"The port in the redirect URI, http://127.0.0.1:PORT/callback. Default: 9499."`
	Issuer          string   `placeholder:"URL" help:"Use this identity provider instead of the cluster's. Requires --client."`
	Client          string   `placeholder:"ID" help:"The client ID at the identity provider. Default: the cluster's."`
	Account         string   `placeholder:"ID" help:"The account that has your team. Default: that of the cluster's identity provider."`
	IssuerCA        string   `name:"issuer-ca" placeholder:"FILE" help:"PEM file with the identity provider's CA certificate. Default: that of the last login, or the system's CAs."`
	Scope           []string `help:"Also request this scope."`
	NoOfflineAccess bool     `help:"Do not request the scope offline_access. Most providers then require a login every hour."`
}

func (f ssoFlags) check(urls []string) error {
	switch {
	case !f.SSO && !reflect.ValueOf(f).IsZero():
		return errors.New("the flags for signing in at an identity provider require --sso")
	case f.SSO && slices.ContainsFunc(urls, crossesNetworkInPlaintext):
		return errors.New("--sso needs a URL that starts with https://")
	case f.Team != "" && f.Role != "":
		return errors.New("pass either --team or --role")
	case f.Issuer != "" && f.Client == "":
		return errors.New("--issuer requires --client")
	case f.Account != "" && !awstypes.ValidAccount(f.Account):
		return errors.New("--account takes 12 digits")
	}
	return nil
}

func crossesNetworkInPlaintext(address string) bool {
	u, err := url.Parse(address)
	return err != nil || (u.Scheme != "https" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback())
}

// withProvider saves the profile once the cluster has issued a session, and returns the session's ARN.
func (c *Login) withProvider(ctx context.Context, std *cli.Streams, ca []byte) (principal string, err error) {
	process, err := credentialProcess(c.urls[0], c.Profile)
	if err != nil {
		return "", err
	}
	s := &signIn{Cluster: cluster{URLs: c.urls, CA: ca}, Command: c.repeatCommand()}
	settings, err := c.signOnSettings(ctx, std, &s.Cluster)
	if err != nil {
		return "", err
	}
	if err := c.pinProvider(ctx, std, s, settings); err != nil {
		return "", err
	}
	if err := c.confirmReplacement(ctx, std, aws.Credentials{}, ""); err != nil {
		return "", err
	}
	first, err := c.negotiate(ctx, std, &s.Provider, c.scopes(settings.Scopes, s.Provider.Discovery.Scopes))
	if err != nil {
		return "", err
	}
	s.Subject = first.token.claim("sub")
	s.RefreshToken = first.refreshToken
	s.RefreshUntil = time.Now().Add(signInLifetime)
	principal, err = c.startSession(ctx, std, s, first.token, settings.Roles)
	if err != nil {
		return "", err
	}
	cache := cacheOf(std, c.Profile)
	previous, err := cache.replace(ctx, s)
	if err != nil {
		return "", err
	}
	err = c.save(std, ca, aws.Credentials{}, process)
	s.revokeReplaced(ctx, std, cache, previous) // also after an error: the cache no longer has the token
	if err != nil {
		return "", err
	}
	c.ensureRenewal(ctx, std, s, first)
	return principal, nil
}

func (c *Login) signOnSettings(ctx context.Context, std *cli.Streams, cluster *cluster) (*admin.SignOn, error) {
	if c.Issuer != "" {
		return &admin.SignOn{Issuer: c.Issuer}, nil
	}
	settings, err := cluster.signOn(ctx, std)
	if err == nil && settings == nil {
		err = errors.New("the cluster has no single sign-on\nAn operator turns it on with kmsd sso setup. For your account's own provider, pass --issuer and --client")
	}
	return settings, err
}

// pinProvider sets the sign-in's provider, which gets no request before the person has accepted it.
func (c *Login) pinProvider(ctx context.Context, std *cli.Streams, s *signIn, settings *admin.SignOn) error {
	s.Provider = provider{
		Issuer: settings.Issuer, Client: cmp.Or(c.Client, settings.CLIClientID, settings.ClientID), GroupsClaim: cmp.Or(settings.GroupsClaim, "groups"),
	}
	if err := requireHTTPS(settings.Issuer); err != nil {
		return err
	}
	previous, _ := cacheOf(std, c.Profile).read() // a damaged cache pins nothing
	if previous != nil && previous.Provider.Issuer == settings.Issuer {
		s.Provider.CA = previous.Provider.CA
	}
	if c.IssuerCA != "" {
		bundle, err := kmsclient.ReadCABundle(c.IssuerCA)
		if err != nil {
			return cli.Usagef("--issuer-ca: %w", err)
		}
		s.Provider.CA = certificatesOf(bundle)
	}
	if err := c.confirmPins(ctx, std, previous, s); err != nil {
		return err
	}
	return s.Provider.discover(ctx, std)
}

// confirmPins asks at the first login and after a change. A cluster that named another cluster's client
// would receive an ID token that works there.
func (c *Login) confirmPins(ctx context.Context, std *cli.Streams, previous, next *signIn) error {
	if previous != nil && previous.pins() == next.pins() {
		return nil
	}
	const advice = "The cluster will receive your ID token for this client, so the client must be this cluster's own."
	if previous == nil {
		fmt.Fprint(std.Err, "Signing in with:\n", next.pins())
		return c.Ask(std, advice)
	}
	fmt.Fprint(std.Err, "The sign-in has changed from:\n", previous.pins(), "to:\n", next.pins())
	answer, err := std.Prompt(ctx, advice+"\nContinue? Type yes: ")
	if err == nil && answer != "yes" {
		return cli.Usagef("not confirmed, nothing was done: answer yes, or first run kmsd logout --profile %s", c.Profile)
	}
	return err
}

// pins lists what the person has accepted.
func (s *signIn) pins() string {
	return fmt.Sprintf("  Cluster  %s\n  Issuer   %q\n  Client   %q\n", safetext.Line(strings.Join(s.Cluster.URLs, ",")), s.Provider.Issuer, s.Provider.Client)
}

// repeatCommand returns the command that repeats this login. The profile remembers its team and the CAs.
func (c *Login) repeatCommand() string {
	command := safetext.NewCommand("kmsd login", strings.Join(c.urls, ",")).Trusted("--sso")
	add := func(flag, value, byDefault string) {
		if value != byDefault {
			command = command.Flag(flag, value)
		}
	}
	add("--profile", c.Profile, kmsclient.LoginProfile)
	add("--role", c.Role, "")
	add("--port", fmt.Sprint(c.Port), "0")
	add("--issuer", c.Issuer, "")
	add("--client", c.Client, "")
	add("--account", c.Account, "")
	add("--scope", strings.Join(c.Scope, ","), "")
	if c.Device {
		command = command.Trusted("--device")
	}
	if c.NoOfflineAccess {
		command = command.Trusted("--no-offline-access")
	}
	return command.String()
}
