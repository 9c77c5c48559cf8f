package logincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	// refreshMargin exceeds the last 15 minutes, in which botocore runs the process for every call.
	refreshMargin = 20 * time.Minute
	// retryInterval keeps an outage from delaying every command that still has a session.
	retryInterval = time.Minute
)

// savedProfile is embedded by the commands that work on what a login has saved.
type savedProfile struct {
	Profile string `placeholder:"NAME" help:"The profile of the login. Default: AWS_PROFILE, or kmsd."`
}

func (p *savedProfile) resolve(std *cli.Streams) error {
	p.Profile = cmp.Or(p.Profile, std.Getenv("AWS_PROFILE"), kmsclient.LoginProfile)
	if !profileName.MatchString(p.Profile) {
		return cli.Usagef("%.80q cannot be a profile of kmsd login", p.Profile)
	}
	return nil
}

// Credentials is "kmsd credentials". It never prompts, and never loads the profile's credentials, which
// would run it again.
type Credentials struct {
	savedProfile
	Cluster string `placeholder:"URL" help:"Fail unless the profile is signed in to this URL."`
}

// Run prints the session in the format of credential_process.
func (c *Credentials) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.resolve(std); err != nil {
		return err
	}
	cache := cacheOf(std, c.Profile)
	s, err := cache.read()
	if err == nil && (s.refreshTokenExpired() || s.needsRefresh()) {
		err = cache.locked(ctx, func() (err error) {
			s, err = cache.read() // another process may have used the refresh token
			if err != nil {
				return err
			}
			return s.renew(ctx, std, cache)
		})
	}
	if s == nil {
		return c.notSignedIn(ctx, std, err)
	}
	if c.Cluster != "" && !slices.Contains(s.Cluster.URLs, c.Cluster) {
		return fmt.Errorf("the profile %s is now signed in to %s, not to %s\nRestart the program, or log in to each cluster with its own --profile",
			c.Profile, s.Cluster.URLs[0], c.Cluster)
	}
	if time.Until(s.Session.Expiration) <= 0 {
		return fmt.Errorf("%w\nTo sign in again: %s", cmp.Or(err, errors.New("your sign-in has expired")), s.Command)
	}
	if err != nil {
		std.PrintError(fmt.Errorf("warning: your session was not renewed, and ends at %s: %w\nTo sign in again: %s", s.Session.Expiration.Format(time.RFC3339), err, s.Command))
	}
	std.ProtectOutput()
	return std.JSON(struct {
		Version int
		session
	}{1, s.Session})
}

func (c *Credentials) notSignedIn(ctx context.Context, std *cli.Streams, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("the profile %s is not signed in", c.Profile)
	}
	profile, _ := kmsclient.FindProfileFiles(std.Getenv).Read(ctx, c.Profile) // it only improves the advice
	login := Login{Profile: c.Profile, urls: []string{cmp.Or(profile.BaseEndpoint, "URL")}}
	return fmt.Errorf("%w\nTo sign in: %s", err, login.repeatCommand())
}

func (s *signIn) refreshTokenExpired() bool {
	return s.RefreshToken != "" && !time.Now().Before(s.RefreshUntil)
}

func (s *signIn) needsRefresh() bool {
	remaining := time.Until(s.Session.Expiration)
	canWait := remaining > retryInterval && time.Since(s.LastFailure).Abs() < retryInterval
	return s.RefreshToken != "" && remaining <= refreshMargin && !canWait
}

// renew replaces the session if that is due. It keeps the old one after a failure, unless the cluster
// refuses the person. The caller holds the lock.
func (s *signIn) renew(ctx context.Context, std *cli.Streams, cache cache) error {
	if s.refreshTokenExpired() {
		s.RefreshToken = ""
		return cache.write(s)
	}
	if !s.needsRefresh() {
		return nil
	}
	if err := cache.write(s); err != nil { // a full disk must show before the token is spent
		return err
	}
	// The new refresh token is saved before anything else can fail: reusing the old one can revoke both.
	token, err := s.refresh(context.WithoutCancel(ctx), std)
	if err != nil {
		s.LastFailure = time.Now()
	}
	err = errors.Join(err, cache.write(s))
	if err != nil {
		return err
	}
	renewed, _, err := s.Cluster.assume(ctx, std, token, s.Role)
	if err == nil {
		s.Session = renewed
		return cache.write(s)
	}
	s.LastFailure = time.Now()
	if errors.Is(err, errDenied) {
		s.Session = session{}
	}
	return errors.Join(err, cache.write(s))
}

// refresh gets a new ID token. It replaces the refresh token, or drops one that has proved useless.
func (s *signIn) refresh(ctx context.Context, std *cli.Streams) (*idToken, error) {
	ctx, config := s.Provider.oauth(ctx, std)
	response, err := config.TokenSource(ctx, &oauth2.Token{RefreshToken: s.RefreshToken}).Token()
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		answer.ErrorDescription = strings.ReplaceAll(answer.ErrorDescription, s.RefreshToken, "[redacted]")
		if answer.ErrorCode == "invalid_grant" {
			s.RefreshToken = ""
		}
	}
	if err != nil {
		return nil, providerError(err)
	}
	token, err := s.Provider.idToken(response)
	if err == nil && token.claim("sub") != s.Subject {
		err = errors.New("the new ID token is for another person")
	}
	if err != nil {
		s.RefreshToken = ""
		return nil, err
	}
	s.RefreshToken = response.RefreshToken // the old one if the provider sent none
	return token, nil
}

// processArguments returns the arguments in credential_process. They name the cluster, because a running
// program keeps its endpoint, and must not get the session of a later login to another cluster.
func processArguments(url, profile string) string {
	return " credentials --cluster " + processWord(url) + " --profile " + profile
}

// credentialProcess returns the setting that makes AWS's tools run this program. It prefers the name in
// PATH, which outlasts an upgrade if it is a link to a versioned directory.
func credentialProcess(url, profile string) (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	inPath, err := exec.LookPath("kmsd")
	if err == nil && followLinks(inPath) == followLinks(program) {
		program = inPath
	}
	program, err = processProgram(program)
	if err != nil {
		return "", err
	}
	return program + processArguments(url, profile), nil
}
