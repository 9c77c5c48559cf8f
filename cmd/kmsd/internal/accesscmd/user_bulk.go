package accesscmd

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A storedUser is an IAM user with its tags, policies and groups.
type storedUser struct {
	entity
	Inline     []struct{ PolicyName, PolicyDocument string } `xml:"UserPolicyList>member"`
	Managed    []string                                      `xml:"AttachedManagedPolicies>member>PolicyArn"`
	GroupNames []string                                      `xml:"GroupList>member"`
	groupARNs  []string
}

// readAllUsers reads the account's IAM users with one call for each page. It reports false if the caller may lack
// the permission, or after any failure, because the users can still be read one by one.
func (s *session) readAllUsers(ctx context.Context) (users []*storedUser, ok bool) {
	const action = "iam:GetAccountAuthorizationDetails"
	if !s.isAllowed(ctx, action, "*") {
		return nil, false
	}
	type response struct {
		Users  []*storedUser `xml:"UserDetailList>member"`
		Groups []entity      `xml:"GroupDetailList>member"`
	}
	groupARNs := map[string]string{}
	for page, err := range kmsclient.Pages[response](ctx, s.Client, action, input{"Filter": []string{group, user}, "MaxItems": maxIAMPage}) {
		if err != nil {
			return nil, false
		}
		for _, g := range page.Groups {
			groupARNs[g.GroupName] = g.Arn
		}
		for _, u := range page.Users {
			users = appendPart(users, u)
		}
	}
	for _, u := range users {
		for _, name := range u.GroupNames {
			if groupARNs[name] == "" { // it was created or renamed between two pages
				return nil, false
			}
			u.groupARNs = append(u.groupARNs, groupARNs[name])
		}
	}
	return users, true
}

// appendPart adds an entry of a page. A user whose inline policies do not fit on one page is repeated on the next.
func appendPart(users []*storedUser, part *storedUser) []*storedUser {
	last := len(users) - 1
	if last < 0 || users[last].UserId != part.UserId {
		return append(users, part)
	}
	users[last].Inline = append(users[last].Inline, part.Inline...)
	return users
}

// peopleAmong returns the users that kmsd user has made, sorted by name, and their teams and rights.
func (s *session) peopleAmong(stored []*storedUser) (all []*identity, details []*userDetails) {
	byName := func(a, b *storedUser) int { return strings.Compare(a.UserName, b.UserName) }
	for _, u := range slices.SortedFunc(slices.Values(stored), byName) {
		if !people.manages(u.entity, u.UserName) {
			continue
		}
		a := &identity{session: s, entity: u.entity, kind: user}
		held := without(u.held(), []string{s.policyARN(a.name())})
		d := a.personDetails(held, a.isPersonPolicy(u.inlineText(personPolicyName)))
		all = append(all, a)
		details = append(details, &d)
	}
	return all, details
}

// inlineText returns an inline policy, or "" if the user has none with the name.
func (u *storedUser) inlineText(name string) string {
	for _, p := range u.Inline {
		if p.PolicyName == name {
			return unescape(p.PolicyDocument)
		}
	}
	return ""
}

// held lists the policies and groups as identity.additions does, which has them in the order of IAM's lists.
func (u *storedUser) held() []string {
	var inline []string
	for _, p := range u.Inline {
		inline = append(inline, inlinePolicy+p.PolicyName)
	}
	return slices.Concat(sortedBy(inline, strings.ToLower), sortedBy(u.Managed, policyOrder), sortedBy(u.groupARNs, lowerName))
}

func sortedBy(list []string, key func(string) string) []string {
	return slices.SortedFunc(slices.Values(list), func(a, b string) int { return strings.Compare(key(a), key(b)) })
}

func lowerName(arn string) string { return strings.ToLower(path.Base(arn)) }

// policyOrder is the key by which IAM sorts attached policies.
func policyOrder(arn string) string {
	parsed, _ := awstypes.ParseARN(arn)
	return lowerName(arn) + "/" + parsed.Account
}
