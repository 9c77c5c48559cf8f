package migratecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// This file finds the statements that may give a program more access in the target. They get a remark and a warning.

// doubtsAboutConditions names the wildcards that admit all users, and the Denies by a wildcard or by the caller's
// tags or type. A policy that also denies a wildcard for applications or people has been adapted.
func (p policy) doubtsAboutConditions() (doubts []string) {
	var patterns []string
	for _, u := range p.uses() {
		if u.isPattern && u.isRestricted && u.text != "*" {
			patterns = append(patterns, u.text)
		}
		if !u.isRestricted && strings.Contains(u.text, ":user/*") {
			doubts = append(doubts, "its wildcard "+u.text+" also admits applications that were roles")
		}
	}
	all := strings.Join(patterns, ", ")
	isAdapted := strings.Contains(all, awstypes.AppPath) || strings.Contains(all, awstypes.PeoplePath)
	if all != "" && !isAdapted {
		doubts = append(doubts, "its Deny of the wildcard "+all+" may not match applications or people, such as user"+awstypes.AppPath+"NAME")
	}
	denies := policy{statements: slices.DeleteFunc(slices.Clone(p.statements), statement.allows)}
	if key := denies.findAny("aws:PrincipalTag/", "aws:PrincipalType"); key != "" {
		doubts = append(doubts, "its Deny by "+key+" may not match applications")
	}
	return doubts
}

// doubtAbout says why a Deny of one of them probably misses the program, or returns "".
func (n namesakes) doubtAbout(denied identity) string {
	for _, other := range n {
		if other.isAppOrPerson && other != denied {
			return fmt.Sprintf("denies %s, and not %s", denied, other)
		}
	}
	if denied.isPlaceholder {
		return fmt.Sprintf("denies the placeholder %s: if a program has that name, delete the placeholder and create its application", denied)
	}
	return ""
}

func uncheckedDeny(p principal) string {
	return "not checked: whether its Deny of " + p.String() + " applies to a program, which needs iam:GetUser and iam:GetRole"
}

// checkDenies examines a policy that the target already has on the resource arn, such as a word-for-word copy.
func (k *keyPlan) checkDenies(ctx context.Context, e *entry, arn string, p policy) {
	if k.target.client.Target().IsAWS() { // its programs have kept their ARNs
		return
	}
	for _, doubt := range p.doubtsAboutConditions() {
		e.addDoubt(doubt)
	}
	for _, u := range p.uses() {
		isOwn := u.isPrincipal && accountOf(u.arn) == accountOf(arn)
		if !isOwn || !u.isRestricted {
			continue
		}
		others, err := k.identities.lookUp(ctx, u.name)
		found, exists := others.find(u.principal)
		switch {
		case err != nil && (u.isApplication() || u.isPerson()):
		case err != nil:
			e.addDoubt(uncheckedDeny(u.principal))
		case !exists:
			e.addDoubt("its copy denies " + u.String() + ", which the target lacks")
		case found.arn == u.arn && others.doubtAbout(found) != "":
			e.addDoubt("its copy " + others.doubtAbout(found))
		}
	}
}
