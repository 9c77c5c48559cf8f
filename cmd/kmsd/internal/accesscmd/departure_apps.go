package accesscmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// A teamApp is an application that was handed to a team. Its access keys outlast a membership.
type teamApp struct {
	Name string `json:"name"`
	Team string `json:"team"`

	// Revoked is set if none of its access keys existed while they had access.
	Revoked bool `json:"revoked,omitempty"`

	keys []accessKey // nil if they are unknown
}

// asTeamApp describes an application for the advice on its access keys. If it cannot count them, the advice offers no
// rotation.
func (a *identity) asTeamApp(ctx context.Context, team string) teamApp {
	keys, err := a.listKeys(ctx)
	return teamApp{Name: a.name(), Team: team, Revoked: err == nil && len(keys) == 0, keys: keys}
}

// markRevoked marks the applications whose access keys were all created after a person's access had ended.
func markRevoked(all []teamApp, ended time.Time) {
	mayBeKnown := func(k accessKey) bool { return !k.Created.After(ended) }
	for i, app := range all {
		if len(app.keys) > 0 && !slices.ContainsFunc(app.keys, mayBeKnown) {
			all[i].Revoked = true
		}
	}
}

// revokeCommand returns the command that replaces all of an application's access keys, whichever it runs with.
func revokeCommand(app string) string {
	return safetext.NewCommand("kmsd app revoke", app).Trusted(envFileFlag).String()
}

const envFileFlag = "--env-file FILE"

// suggest returns a command with one argument and trusted flags, for the session's cluster.
func (s *session) suggest(command, argument, flags string) string {
	return safetext.NewCommand(command, argument).Trusted(flags).Trusted(s.targetFlags).String()
}

const revokeEach = "Run each command, and restart the application with that file"

// revokeRows returns a row for each application, with the command that replaces its access keys.
func (s *session) revokeRows(known []teamApp) (rows table) {
	for _, app := range known {
		row := []string{"  " + app.Name}
		if app.Team != "" {
			row = append(row, "run by team "+app.Team)
		}
		rows = append(rows, append(row, s.suggest("kmsd app revoke", app.Name, envFileFlag)))
	}
	return rows
}

// rotationAdvice returns the lines that offer a rotation to the applications with one access key, if there are any.
// With two, finishing a rotation could delete the key that the application uses, and leave a thief's.
func (s *session) rotationAdvice(known []teamApp) []string {
	var names []string
	for _, app := range known {
		if len(app.keys) == 1 {
			names = append(names, app.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	name := "NAME"
	if len(names) == 1 {
		name = names[0]
	}
	return []string{
		"To avoid an outage, you can instead rotate the only access key of " + cell(names) + ":",
		"  1. " + s.suggest("kmsd app rotate", name, envFileFlag),
		"  2. Restart the application with that file.",
		"  3. " + s.suggest("kmsd app rotate", name, "--finish"),
		"  4. " + s.suggest("kmsd user report", name, ""),
	}
}

// noteKnownKeys prints on standard error how to replace the access keys of some applications.
func (s *session) noteKnownKeys(known ...teamApp) {
	s.note("%s:", revokeEach)
	_ = s.std.ErrTable(s.revokeRows(known)...)
	for _, line := range s.rotationAdvice(known) {
		s.note("%s", line)
	}
}

const revokedTitle = "These applications have no access key from the time of their access. Check what any earlier key has set up:"

// splitRevoked separates the applications that have no access key to revoke, and returns a row with the command that
// reports on each: role sessions and grants outlive a deleted key.
func (s *session) splitRevoked(all []teamApp) (known []teamApp, revoked table) {
	for _, app := range all {
		if app.Revoked {
			revoked = append(revoked, []string{"  " + app.Name, "run by team " + app.Team, s.suggest("kmsd user report", app.Name, "")})
		} else {
			known = append(known, app)
		}
	}
	return known, revoked
}

// A teamFilter selects the teams whose applications are listed.
type teamFilter func(ownership.TeamRef) bool

// teamsNamed returns a filter for the teams with some names, or nil if there are no names.
func teamsNamed(names []string) teamFilter {
	if len(names) == 0 {
		return nil
	}
	return func(r ownership.TeamRef) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, r.Team) })
	}
}

// applicationsOf lists the applications that the selected teams run. With a nil filter, it makes no call.
func (s *session) applicationsOf(ctx context.Context, wanted teamFilter) ([]teamApp, error) {
	if wanted == nil {
		return nil, nil
	}
	all, err := s.forFamily(apps).appendKind(ctx, nil, user)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(a *identity) bool { return a.taggedTeam().Team == "" || !wanted(a.taggedTeam()) })
	return kmsclient.ReadEach(kmsclient.MaxReads, all, func(a *identity) (teamApp, error) {
		return a.asTeamApp(ctx, a.taggedTeam().Team), nil
	})
}

func unlistedApplications(err error) string {
	return "They may know the access keys of applications that their teams run, which could not be listed: " + firstLine(err)
}

// formerMembers are those who have lost their access to a team's applications.
const formerMembers = "former members"

// warnOfKnownKeys names the applications of teams to which someone has lost access. It revokes nothing, because that would stop them.
func (s *session) warnOfKnownKeys(ctx context.Context, who string, left teamFilter) (hasAny bool) {
	found, err := s.applicationsOf(ctx, left)
	if err != nil {
		s.note("Warning: %s", unlistedApplications(err))
	}
	known, revoked := s.splitRevoked(found)
	if len(known) > 0 {
		s.note("Warning: %s may know the access keys of these applications, which still work.", who)
		s.noteKnownKeys(known...)
	}
	if len(revoked) > 0 {
		s.note("%s", revokedTitle)
		_ = s.std.ErrTable(revoked...)
	}
	return len(found) > 0
}

// searchWithApplications fills in the report on a person. Concurrently, it lists their teams' applications, whose
// access keys they may have seen.
func (d *departure) searchWithApplications(ctx context.Context) error {
	var listing sync.WaitGroup
	var unlisted error
	listing.Go(func() { d.Applications, unlisted = d.session.applicationsOf(ctx, d.teams.filter()) })
	err := d.search(ctx)
	listing.Wait()
	if len(d.ended) == len(d.who) {
		markRevoked(d.Applications, slices.MaxFunc(d.ended, time.Time.Compare))
	}
	if unlisted != nil {
		d.NotChecked = append(d.NotChecked, unlistedApplications(unlisted))
	}
	d.NotChecked = append(d.NotChecked, d.teams.caveats(len(d.Applications) > 0)...)
	return err
}

func (s *session) teamOfGroup(arn string) (name string, isTeam bool) {
	return strings.CutPrefix(arn, "arn:aws:iam::"+s.account+":group"+teams.path+teams.prefix)
}

// printApplications prints what to do about the applications whose access keys the person may have seen.
func (d *departure) printApplications(std *cli.Streams) (err error) {
	known, revoked := d.session.splitRevoked(d.Applications)
	if len(known) > 0 {
		const title = "As a team's member, they may have seen the access keys of these applications, which still work."
		err = printGroups(std, title, map[string]table{revokeEach: d.session.revokeRows(known)})
	}
	for _, line := range d.session.rotationAdvice(known) {
		err = errors.Join(err, std.Printf("%s\n", line))
	}
	if len(revoked) > 0 {
		err = errors.Join(err, std.Printf("\n%s\n", revokedTitle), std.Table(revoked...))
	}
	return err
}
