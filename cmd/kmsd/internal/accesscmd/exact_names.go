package accesscmd

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// beginExact makes the session resolve the flags for --exact. Whoever names or deletes keys and secrets must not decide
// what an administrator's script gives, or keep it from removing a right. a is nil if the identity does not exist yet.
func (f *RightsFlags) beginExact(ctx context.Context, s *session, a *identity) error {
	s.isExact = true
	s.acceptsGone = a != nil // a new identity has nothing to remove, so a typo can still stop the command
	for _, name := range f.Secret {
		if strings.HasSuffix(name, "/") {
			return cli.Usagef("--secret %s: with --exact, a final slash means a prefix. Use --read-secrets, or the ARN of a secret with that name", name)
		}
	}
	keys, _ := splitKeyPrefixes(f.Key)
	if aliases := filter(keys, isAlias); len(aliases) > 0 {
		return s.errAliases(ctx, a, aliases)
	}
	return nil
}

func isAlias(key string) bool { return strings.Contains(kmsclient.KeyID(key), awstypes.AliasPrefix) }

// errAliases refuses the aliases in --key, and prints the key that each names now.
func (s *session) errAliases(ctx context.Context, a *identity, aliases []string) error {
	lines := []string{"with --exact, --key takes a key's ID or ARN, because an alias can move. Nothing was changed"}
	for _, alias := range aliases {
		if arn, _, err := s.findKey(ctx, alias); err == nil {
			lines = append(lines, "For the key that is now "+alias+", write: --key "+s.shortName(arn))
		} else {
			lines = append(lines, "Found no key "+alias+": "+firstLine(err))
		}
	}
	if a != nil {
		lines = append(lines, "To see the keys that "+a.name()+" has so far: "+a.command("show").Trusted("--json").String())
	}
	return cli.Usagef("%s", strings.Join(lines, "\n"))
}
