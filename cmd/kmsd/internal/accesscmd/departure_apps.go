package accesscmd

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/apis/ownership"
)

// A teamApp is an application that was handed to a team. Its access keys outlast a membership.
type teamApp struct {
	Name string `json:"name"`
	Team string `json:"team"`
}

const replaceKnownKeys = "End them with kmsd app revoke. To avoid an outage, finish any open rotation instead, " +
	"and then run kmsd app rotate, --finish and kmsd user report for the application"

// A teamFilter selects the teams whose applications are listed.
type teamFilter func(ownership.Runner) bool

func anyTeam(ownership.Runner) bool { return true }

// teamsNamed returns nil if there are no names.
func teamsNamed(names []string) teamFilter {
	if len(names) == 0 {
		return nil
	}
	return func(r ownership.Runner) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, r.Team) })
	}
}

// handedOver lists the applications of some teams. With a nil filter, it makes no call.
func (s *session) handedOver(ctx context.Context, wanted teamFilter) (found []teamApp, err error) {
	if wanted == nil {
		return nil, nil
	}
	all, err := s.about(apps).appendKind(ctx, nil, user)
	for _, a := range all {
		if r := a.runner(); r.Team != "" && wanted(r) {
			found = append(found, teamApp{Name: a.name(), Team: r.Team})
		}
	}
	return found, err
}

func unlistedApplications(err error) string {
	return "They may know the access keys of applications that their teams run, which could not be listed: " + firstLine(err)
}

// warnOfKnownKeys names the applications of teams that have lost members. It revokes nothing, because that would stop them.
func (s *session) warnOfKnownKeys(ctx context.Context, left teamFilter) (hasAny bool) {
	found, err := s.handedOver(ctx, left)
	if err != nil {
		s.note("Warning: %s", unlistedApplications(err))
	}
	if len(found) > 0 {
		s.note("Warning: former members may know the access keys of these applications, which still work. %s:", replaceKnownKeys)
	}
	for _, app := range found {
		s.note("  %s", app.Name)
	}
	return len(found) > 0
}

// searchWithApplications is search for a person. Meanwhile, it lists the applications whose access keys they may have seen.
func (d *departure) searchWithApplications(ctx context.Context) error {
	var listing sync.WaitGroup
	var unlisted error
	listing.Go(func() { d.Applications, unlisted = d.s.handedOver(ctx, d.teams) })
	err := d.search(ctx)
	listing.Wait()
	if unlisted != nil {
		d.NotChecked = append(d.NotChecked, unlistedApplications(unlisted))
	}
	return err
}

// teamsOf selects the teams of a user, or all if it cannot read them.
func (s *session) teamsOf(ctx context.Context, who match) teamFilter {
	if who.ARN == "" {
		return anyTeam
	}
	var out struct {
		ARNs []string `xml:"Groups>member>Arn"`
	}
	if s.Call(ctx, "iam:ListGroupsForUser", input{"UserName": path.Base(who.ARN)}, &out) != nil {
		return anyTeam
	}
	return teamsNamed(s.teamNames(out.ARNs))
}

// teamNames returns the teams among a user's additions.
func (s *session) teamNames(additions []string) (names []string) {
	for _, arn := range additions {
		if name, isTeam := s.teamOfGroup(arn); isTeam {
			names = append(names, name)
		}
	}
	return names
}

func (s *session) teamOfGroup(arn string) (name string, isTeam bool) {
	return strings.CutPrefix(arn, "arn:aws:iam::"+s.account+":group"+teams.path+teams.prefix)
}

func (d *departure) printApplications(std *cli.Streams) error {
	byRemedy := map[string]table{}
	for _, app := range d.Applications {
		byRemedy[replaceKnownKeys] = append(byRemedy[replaceKnownKeys], []string{"  " + app.Name, "run by team " + app.Team})
	}
	return printGroups(std, "As a team's member, they may have seen the access keys of these applications, which still work.", byRemedy)
}
