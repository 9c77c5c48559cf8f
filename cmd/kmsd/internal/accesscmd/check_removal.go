package accesscmd

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// holderKind returns "app", "user" or "team", which is the flag of kmsd key share for the family.
func (f *family) holderKind() string { return strings.TrimPrefix(f.command, "kmsd ") }

// checkRemovedKeys warns of the access that remains after --remove-key, and records those keys in the session.
func (c *checker) checkRemovedKeys(ctx context.Context, kept rights.Set) {
	const maxWarnings = 20
	who := admin.ShareHolder{Kind: c.session.holderKind(), Name: c.name()}
	for _, key := range sortedSet(c.session.removedKeys) {
		if kept.Keys[key] != "" { // --key has added it again
			continue
		}
		arn, _ := awstypes.ParseARN(key)
		in := &admin.ChangeKeySharesRequest{KeyID: key, Who: []admin.ShareHolder{who}, Remove: new(true)}
		findings, err := c.session.InRegion(arn.Region).CheckShares(ctx, in)
		if slices.ContainsFunc(findings, func(f admin.ShareFinding) bool { return !f.Note && f.Kind != "unchecked" }) {
			c.session.stillUsableKeys = append(c.session.stillUsableKeys, key)
		}
		for _, f := range findings[:min(len(findings), maxWarnings)] {
			switch {
			case f.Note:
			case strings.HasPrefix(f.Remedy, "kmsd "):
				c.warn("%s To end that: %s", f.Text, f.Remedy)
			default:
				c.warn("%s %s", f.Text, f.Remedy)
			}
		}
		if err != nil && kmsclient.Code(err) != awstypes.CodeNotFound { // a deleted key gives no access
			c.warn("could not check whether access to %s remains (%s). Its administrator can, with kmsd key unshare", key, firstLine(err))
		}
	}
}

// noteUnchecked says in a dry run that remaining access is not known before the removal.
func (f *RemovalFlags) noteUnchecked(s *session) {
	if keys, _ := splitKeyPrefixes(f.RemoveKey); len(keys) > 0 {
		s.note("A dry run does not check whether access to a removed key remains by other means. If it does, the command exits with 1.")
	}
}
