package accesscmd

import (
	"context"
	"slices"
	"strings"
)

// formerKeysTag has the IDs of the access keys that an application had when a team lost it. No team can change the tag.
const formerKeysTag = "kmsd:former-team-keys"

// formerTeam returns the team that an application has to leave to be run by next, or "" if there is none. If only the
// policy has a team's tag, an interrupted command may not have recorded that team's access keys. next may be nil.
func (a *identity) formerTeam(p *storedPolicy, next *identity) string {
	tagged := a.taggedTeam()
	if tagged.Team == "" {
		tagged = p.entity.taggedTeam()
	}
	if next != nil && next.isTeam(tagged) {
		return ""
	}
	return tagged.Team
}

// leaveTeam takes an application from its team, and returns the access keys that the members may know.
func (a *identity) leaveTeam(ctx context.Context, p *storedPolicy) ([]accessKey, error) {
	if a.kind == user {
		if err := a.untagUser(ctx); err != nil {
			return nil, err
		}
	}
	return a.finishLeaving(ctx, p)
}

// finishLeaving follows untagUser, after which the team can create no access key. It records the existing ones. The
// policy loses its tag last, so that a repeated command finds what is left.
func (a *identity) finishLeaving(ctx context.Context, p *storedPolicy) (keys []accessKey, err error) {
	if a.kind == user {
		keys, err = a.listKeys(ctx)
	}
	if err == nil && len(keys) > 0 {
		err = a.callWithName(ctx, "iam:TagUser", input{"Tags": []input{tag(formerKeysTag, strings.Join(keyIDs(keys), " "))}}, nil)
	}
	if err == nil && p.exists {
		err = a.untagPolicy(ctx)
	}
	return keys, err
}

// keysOfFormerTeams returns the access keys that a former team may know. If a team is leaving now, that is all of them.
// Inactive ones count, because they can be activated again.
func (a *identity) keysOfFormerTeams(ctx context.Context, isLeaving bool) ([]accessKey, error) {
	recorded := strings.Fields(a.tag(formerKeysTag))
	if a.kind != user || (!isLeaving && len(recorded) == 0) {
		return nil, nil
	}
	keys, err := a.listKeys(ctx)
	return filter(keys, func(k accessKey) bool { return isLeaving || slices.Contains(recorded, k.ID) }), err
}

func keyIDs(keys []accessKey) (ids []string) {
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	return ids
}
