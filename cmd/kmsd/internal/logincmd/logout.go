package logincmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// keySettings make up an access key.
var keySettings = []string{"aws_access_key_id", "aws_secret_access_key", "aws_session_token", "aws_security_token"}

// Logout is "kmsd logout".
type Logout struct {
	savedProfile
	cli.Confirmation
}

// Run deletes a profile's credentials. It keeps the endpoint, so that the profile never leads to AWS, and the team.
func (c *Logout) Run(ctx context.Context, std *cli.Streams) error {
	if err := c.resolve(std); err != nil {
		return err
	}
	hadSignIn, err := endSignIn(ctx, std, c.Profile)
	if err != nil {
		return err
	}
	hadKey, err := c.removeAccessKey(std)
	if err != nil {
		return err
	}
	if std.Getenv("AWS_ACCESS_KEY_ID") != "" {
		fmt.Fprintln(std.Err, "This shell still has an access key. To remove it:", safetext.UnsetVariables("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"))
	}
	if !hadSignIn && !hadKey {
		return std.Printf("The profile %s has no login. --profile selects another.\n", c.Profile)
	}
	return std.Printf("Logged out of the profile %s.\n", c.Profile)
}

func (c *Logout) removeAccessKey(std *cli.Streams) (found bool, err error) {
	settings, secrets, err := openProfile(std, c.Profile)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(keySettings, secrets.has) && !slices.ContainsFunc(keySettings, settings.has) {
		return false, nil
	}
	if !settings.has("endpoint_url") {
		return true, cli.Usagef("the profile %s has no endpoint_url, so its access key is not from kmsd login: select another with --profile", c.Profile)
	}
	if err := c.Ask(std, "The profile "+c.Profile+" will lose its access key, and may have the only copy."); err != nil {
		return true, err
	}
	settings, secrets, err = openProfile(std, c.Profile) // the prompt may have taken long
	if err != nil {
		return true, err
	}
	for _, f := range []*sharedFile{secrets, settings} {
		if err := f.remove(func(name string) bool { return slices.Contains(keySettings, name) }); err != nil {
			return true, err
		}
	}
	fmt.Fprintln(std.Err, "Other copies of the access key still work, until it is rotated or deleted in the cluster.")
	return true, nil
}

// endSignIn deletes a profile's single sign-on, and then tries to revoke its refresh token.
func endSignIn(ctx context.Context, std *cli.Streams, profile string) (found bool, err error) {
	cache := cacheOf(std, profile)
	if !std.Exists(cache.file()) {
		return false, nil
	}
	var s *signIn
	var notRevoked error
	err = cache.locked(ctx, func() error {
		s, notRevoked = cache.read()
		if s != nil {
			_ = cache.writeRole(s.Role) // stored data may lack the role; a full disk must not prevent a logout
		}
		return durable.Remove(cache.file())
	})
	if err != nil {
		return true, err
	}
	if s != nil && s.RefreshToken != "" {
		notRevoked = s.Provider.revoke(ctx, std, s.RefreshToken)
	}
	if notRevoked != nil {
		warnNotRevoked(std, "the refresh token", notRevoked)
	}
	if s != nil && time.Now().Before(s.Session.Expiration) {
		fmt.Fprintf(std.Err, "Programs that already have the session can use it until %s.\n", s.Session.Expiration.Format(time.RFC3339))
	}
	return true, nil
}

func warnNotRevoked(std *cli.Streams, what string, cause error) {
	std.PrintError(fmt.Errorf("warning: %s was deleted, but not revoked: %w\nIf it may have been copied, end your sessions at the identity provider", what, cause))
}
