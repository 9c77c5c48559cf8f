package logincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const offlineAccess = "offline_access"

// optionalScopes are those that a login can do without, the most often refused first.
var optionalScopes = []string{offlineAccess, "groups", "profile", "email"}

// scopes returns the scopes to request, given those that the cluster names and those that the provider has.
func (c *Login) scopes(published, supported []string) []string {
	scopes := slices.Concat([]string{"openid"}, published, c.Scope)
	for _, scope := range optionalScopes {
		wanted := scope == offlineAccess || len(published) == 0
		if wanted && slices.Contains(supported, scope) {
			scopes = append(scopes, scope)
		}
	}
	if c.NoOfflineAccess {
		scopes = without(scopes, offlineAccess)
	}
	slices.Sort(scopes)
	return slices.Compact(scopes)
}

// negotiate signs in, and leaves out optional scopes if the provider refuses. A discovery document lists
// the provider's scopes, not those that a client or a person may have.
func (c *Login) negotiate(ctx context.Context, std *cli.Streams, p *provider, wanted []string) (*grant, error) {
	scopes := wanted
	fallbacks := c.fallbacks(wanted)
	needsConsent := false
	for {
		g, err := c.authenticate(ctx, std, p, scopes, false)
		offline := slices.Contains(scopes, offlineAccess)
		if err == nil {
			g.consentMayHelp = !c.Device && (offline || needsConsent) // the device flow has no prompt
			return g, nil
		}
		refused, ok := errors.AsType[*refusal](err)
		switch {
		case offline && errors.Is(err, errTimeout):
			return nil, fmt.Errorf("%w\nIf the identity provider asked for an administrator's approval, try --no-offline-access", err)
		case !ok || refused.wrongClientType() || refused.code == "expired_token":
			return nil, err
		case refused.code == "invalid_scope" && len(fallbacks) > 0:
			scopes = fallbacks[0]
			fallbacks = fallbacks[1:]
		case offline: // providers refuse it with many codes
			scopes = without(scopes, offlineAccess)
			needsConsent = refused.code == "consent_required"
		default:
			return nil, err
		}
		omitted := strings.Join(without(wanted, scopes...), ", ")
		std.PrintError(fmt.Errorf("warning: %w\nTrying again without requesting %s, in case that is the cause", err, omitted))
	}
}

// fallbacks returns the scopes without each optional one, and then without all of them, because
// invalid_scope does not say which one is meant. Those of --scope stay, except offline_access.
func (c *Login) fallbacks(scopes []string) (fallbacks [][]string) {
	optional := without(optionalScopes, without(c.Scope, offlineAccess)...)
	for _, scope := range optional {
		if slices.Contains(scopes, scope) {
			fallbacks = append(fallbacks, without(scopes, scope))
		}
	}
	if len(fallbacks) > 1 {
		fallbacks = append(fallbacks, without(scopes, optional...))
	}
	return fallbacks
}

func without(scopes []string, omitted ...string) []string {
	return slices.DeleteFunc(slices.Clone(scopes), func(scope string) bool { return slices.Contains(omitted, scope) })
}
