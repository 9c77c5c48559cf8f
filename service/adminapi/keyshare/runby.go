package keyshare

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// teamOfApp returns the name of the team that runs an application, or "". The tag counts only where the team's
// policy can match it.
func (d directory) teamOfApp(i *fsm.Identity) string {
	if i.Kind != fsm.KindUser || !strings.HasPrefix(i.Path, awstypes.AppPath) {
		return ""
	}
	owner := ownership.TeamOf(i.Tags, func(t fsm.Tag) (string, string) { return t.Key, t.Value })
	if owner.Team == "" {
		return ""
	}
	name := awstypes.TeamPrefix + owner.Team
	role := d.named(awstypes.TeamPath, name, fsm.KindRole)
	if role == nil || role.ID != owner.RoleID || role.Name != name {
		return ""
	}
	return owner.Team
}

// noteAppTeams names the teams that gain a new share through their applications.
func (c *checker) noteAppTeams() {
	for _, h := range c.holders {
		if h.runBy != "" {
			c.note("run-by", "", "The %s is run by team %s, whose members can use this share too.", h, h.runBy)
		}
	}
}

// noteTeamsApplications names the applications through whose shares the holders keep a right that should end.
func (c *checker) noteTeamsApplications() {
	teams := c.teamsOfHolders()
	for _, team := range teams {
		if len(c.ended(c.key)) > 0 && c.runsApplications(team) {
			c.note("run-by", "kmsd key show "+c.key.ARN(),
				"Members of team %s can also act as the applications that it runs. Their access was checked only for shares.", team)
		}
	}
	for _, s := range c.statements {
		if !s.isShare() || len(common(ownActions(c.key, s.level), c.ended(c.key))) == 0 {
			continue
		}
		for _, id := range s.holders {
			app, _ := c.holderOf(id)
			if app.runBy != "" && slices.Contains(teams, app.runBy) {
				c.note("run-by", c.unshareCommand(app, s.level),
					"The %s keeps its share, and is run by team %s, whose members can get its credential.", app, app.runBy)
			}
			c.view.ForgetReads()
		}
	}
}

func (d directory) runsApplications(team string) bool {
	role := d.named(awstypes.TeamPath, awstypes.TeamPrefix+team, fsm.KindRole)
	return role != nil && slices.Contains(role.Attached, ownership.RunPolicyARN(d.account, team))
}

// teamsOfHolders returns the teams among the holders, and those of the users if the caller may learn them.
func (c *checker) teamsOfHolders() (teams []string) {
	for _, h := range c.holders {
		if h.Kind == admin.HolderTeam {
			teams = append(teams, h.Name)
		}
		if h.Kind != admin.HolderUser || !c.access.Explains {
			continue
		}
		user, _ := c.view.Identity(h.principal)
		for _, group := range user.Groups {
			team, _ := c.holderOf(group)
			teams = append(teams, team.Name)
		}
	}
	return teams
}
