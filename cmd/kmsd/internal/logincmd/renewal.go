package logincmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// revokeReplaced revokes the refresh token of the profile's previous sign-in, which may be nil. It runs
// after the new sign-in is saved, so that a failed login leaves the previous one working.
func (s *signIn) revokeReplaced(ctx context.Context, std *cli.Streams, cache cache, previous *signIn) {
	if previous == nil || previous.RefreshToken == "" || previous.RefreshToken == s.RefreshToken {
		return
	}
	if previous.Provider.Discovery.Revocation == "" { // a warning at each login would leave nothing to do
		return
	}
	if err := previous.Provider.revoke(ctx, std, previous.RefreshToken); err != nil {
		warnNotRevoked(std, "the previous login's refresh token", err)
		return
	}
	if s.RefreshToken == "" || s.Provider.Issuer != previous.Provider.Issuer {
		return
	}
	// Some providers, such as Keycloak, have now revoked the new token too. Only using it shows that.
	err := cache.update(ctx, s, func() error {
		_, err := s.refresh(context.WithoutCancel(ctx), std)
		return err
	})
	if err != nil {
		std.PrintError(fmt.Errorf("warning: testing the new refresh token after revoking the previous one: %w", err))
	}
}

// ensureRenewal tries once more to get a refresh token, if the saved sign-in lacks one. Whatever happens,
// the login has succeeded.
func (c *Login) ensureRenewal(ctx context.Context, std *cli.Streams, s *signIn, first *grant) {
	if s.RefreshToken != "" {
		return
	}
	var err error
	switch {
	case first.refreshToken != "": // it ended with the previous login's
		err = c.requestRefreshToken(ctx, std, s, first.scopes, false)
	case first.consentMayHelp:
		// OpenID Connect Core, section 11, requires prompt=consent for offline_access. The first request omits
		// it, because Entra ID then demands an administrator's approval, even if that was given.
		scopes := append(without(first.scopes, offlineAccess), offlineAccess)
		err = c.requestRefreshToken(ctx, std, s, scopes, true)
	}
	if err != nil {
		std.PrintError(fmt.Errorf("warning: %w", err))
	}
	if s.RefreshToken == "" {
		fmt.Fprintln(std.Err, "The identity provider gave no refresh token, so you must log in again in an hour.")
	}
}

func (c *Login) requestRefreshToken(ctx context.Context, std *cli.Streams, s *signIn, scopes []string, consent bool) error {
	fmt.Fprintln(std.Err, "You are signed in for an hour. To have the session renewed automatically, sign in once more. Ctrl-C skips this.")
	second, err := c.authenticate(ctx, std, &s.Provider, scopes, consent)
	if err != nil {
		return err
	}
	if second.token.claim("sub") != s.Subject {
		return errors.New("the second sign-in was by another person")
	}
	return cacheOf(std, c.Profile).update(ctx, s, func() error {
		s.RefreshToken = second.refreshToken
		return nil
	})
}
