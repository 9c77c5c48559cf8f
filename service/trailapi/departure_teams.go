package trailapi

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
)

// membershipOperations change the groups of a user, or the name by which the records know the user.
var membershipOperations = []string{"AddUserToGroup", "RemoveUserFromGroup", "UpdateUser"}

const missedTeams = "If they left a team at a time for which this node lacks audit records, its applications are not listed."

// teams lists the present and former teams of a user, who may have seen the access keys of their applications.
// The records have only the user's name, so the teams of an earlier user of that name can be among them.
func (d *departure) teams(ctx context.Context) (done bool, err error) {
	if isRoot(d.r, d.who) {
		return true, nil
	}
	name, since, groups := d.member(ctx)
	if name == "" {
		d.out.AnyTeam = true
		return true, nil
	}
	q := successfulCalls(d.r, membershipOperations)
	q.From = since
	q.To = d.at.To
	wasRenamed := false
	reached, err := d.Scan(ctx, q, func(e *search.Event) {
		c := parseCall(e)
		wasRenamed = wasRenamed || strings.EqualFold(c.text("newUserName"), name)
		if strings.EqualFold(c.text("userName"), name) {
			groups = append(groups, c.text("groupName"))
		}
	})
	if wasRenamed {
		d.out.AnyTeam = true
		return true, err
	}
	records := inventory.Records{Missing: d.Missing, Beginning: d.Beginning}
	if records.Coverage(d.r.View, since, d.r.Now/1000).Incomplete {
		d.notChecked(missedTeams)
	}
	d.out.Teams = teamsAmong(groups)
	d.at.To = reached - 1
	return reached <= since, err
}

// member returns the user's name, the second of their creation or 0, and their present groups. The name is empty for
// a subject, for an unknown user, and if the caller may not learn the user's groups.
func (d *departure) member(ctx context.Context) (name string, since int64, groups []string) {
	if d.who.User == nil || !d.maySearch(audit.GlobalRegion) {
		return "", 0, nil
	}
	user, exists := d.r.View.Identity(*d.who.User)
	if !exists {
		name, _ = d.userDeleted(ctx, *d.who.User)
		return name, 0, nil
	}
	if user.Account != d.r.Principal.Account || !d.r.May("iam:ListGroupsForUser", user.ARN()) {
		return "", 0, nil
	}
	for _, id := range user.Groups {
		if group, ok := d.r.View.Identity(id); ok {
			groups = append(groups, group.Name)
		}
	}
	return user.Name, user.Created / 1000, groups
}

// teamsAmong returns the sorted teams that some groups stand for, in lowercase, because IAM ignores the case of names.
func teamsAmong(groups []string) (teams []string) {
	for _, group := range groups {
		if team, isTeam := strings.CutPrefix(strings.ToLower(group), awstypes.TeamPrefix); isTeam {
			teams = append(teams, team)
		}
	}
	slices.Sort(teams)
	return slices.Compact(teams)
}
