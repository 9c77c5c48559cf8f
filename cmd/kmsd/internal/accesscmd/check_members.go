package accesscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// warnOfRole warns of a refusal that was found for the application's user or role, or for a team's role. A team's role
// stands only for its single sign-on members, so the warning says that.
func (c *checker) warnOfRole(format string, args ...any) {
	if c.session.family == teams {
		format = "for single sign-on members, " + format
	}
	c.warn(format, args...)
}

// checkLocalMembers warns of a team's local members who are refused an action. If the role is refused some actions, it
// also names those who are not.
func (c *checker) checkLocalMembers(ctx context.Context, resource string, actions, refusedToRole []string) error {
	if len(c.members) == 0 {
		return nil
	}
	refused := map[string][]string{} // actions by the list of the members who lack them
	var lists, exempt []string
	for _, action := range actions {
		never, always, err := c.splitMembers(ctx, action, resource)
		if err != nil {
			return err
		}
		if len(never) > 0 {
			list := someNames(never)
			lists = append(lists, list)
			refused[list] = append(refused[list], action)
		}
		if slices.Contains(refusedToRole, action) {
			exempt = append(exempt, always...)
		}
	}
	for _, list := range sortedSet(lists) {
		c.warn("on %s, a policy still refuses %s to the local members %s. See: %s",
			resource, strings.Join(refused[list], ", "), list, safetext.NewCommand("kmsd explain USER", refused[list][0], resource))
	}
	if len(exempt) > 0 {
		c.warn("on %s, that refusal does not apply to the local members %s", resource, someNames(sortedSet(exempt)))
	}
	return nil
}

// splitMembers returns the local members who are never allowed an action, and those who always are.
func (c *checker) splitMembers(ctx context.Context, action, resource string) (never, always []string, err error) {
	allowed, err := c.allowedMembers(ctx, action, resource)
	conditions := map[string][]string{}
	for _, a := range allowed {
		conditions[a.Principal.ARN] = a.If
	}
	for _, member := range c.members {
		if keys, ok := conditions[member.Arn]; !ok {
			never = append(never, member.UserName)
		} else if len(keys) == 0 {
			always = append(always, member.UserName)
		}
	}
	return never, always, err
}

// allowedMembers returns principals who are allowed an action, among them all such members. For a small team it first
// asks about each member, which is cheaper than listing the whole account.
func (c *checker) allowedMembers(ctx context.Context, action, resource string) (allowed []admin.AllowedPrincipal, err error) {
	const smallTeam = 10
	if len(c.members) > smallTeam {
		return c.session.Allowed(ctx, action, resource)
	}
	decisions, err := kmsclient.ReadEach(smallTeam, c.members, func(member entity) (*admin.ExplainResponse, error) {
		return c.session.Do(ctx, admin.ExplainAccess, &admin.ExplainRequest{Principal: member.Arn, Action: action, Resource: resource})
	})
	if err != nil {
		return nil, err
	}
	for _, e := range decisions {
		if !e.Allowed || (e.Key != nil && !e.Key.Allowed) { // some calls may still be allowed
			return c.session.Allowed(ctx, action, resource)
		}
		allowed = append(allowed, admin.AllowedPrincipal{Principal: e.Principal})
	}
	return allowed, nil
}

// someNames joins the first ten names, and counts the rest.
func someNames(names []string) string {
	const limit = 10
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
