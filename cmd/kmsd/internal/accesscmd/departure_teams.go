package accesscmd

import (
	"context"

	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// personTeams are the present and former teams of a person. If they are not known, every team counts.
type personTeams struct {
	isKnown    bool
	names      []string
	notChecked []string // why former teams may be missing
}

func (t personTeams) filter() teamFilter {
	if !t.isKnown {
		return func(ownership.TeamRef) bool { return true }
	}
	return teamsNamed(t.names)
}

// caveats says why a list of the teams' applications may be too long or too short.
func (t personTeams) caveats(listedAny bool) []string {
	if !t.isKnown && listedAny {
		return []string{"Their teams are unknown, so the applications of all teams are listed. Skip the teams to which they never belonged."}
	}
	return t.notChecked
}

// teamsOf asks the cluster for a person's teams. That searches the audit log, so no revocation may wait for it.
func (s *session) teamsOf(ctx context.Context, who match) personTeams {
	in := reportOn(who)
	in.Teams = new(true)
	pages, err := s.reportPages(ctx, in)
	if err != nil {
		return personTeams{}
	}
	t := personTeams{isKnown: true}
	for _, page := range pages {
		if page.AnyTeam {
			return personTeams{}
		}
		t.names = append(t.names, page.Teams...)
		t.notChecked = sortedSet(append(t.notChecked, page.NotChecked...))
	}
	return t
}

// teamsWithLeft is teamsOf for a user whom this command has taken out of their teams. The audit log may not show
// that yet. If the command has taken them out of all, it knows at least their last teams.
func (a *identity) teamsWithLeft(ctx context.Context, leftAll bool) personTeams {
	t := a.session.teamsOf(ctx, match{User: a.UserId})
	if !t.isKnown && leftAll {
		t = personTeams{isKnown: true, notChecked: []string{"If they left a team earlier, its applications are not listed."}}
	}
	for _, right := range a.lostRights {
		if name, isTeam := a.session.teamOfGroup(right); isTeam {
			t.names = append(t.names, name)
		}
	}
	return t
}

// warnOfKeysKnownTo is warnOfKnownKeys for a person's teams.
func (s *session) warnOfKeysKnownTo(ctx context.Context, who string, teams personTeams) {
	for _, sentence := range teams.caveats(s.warnOfKnownKeys(ctx, who, teams.filter())) {
		s.note("%s", sentence)
	}
}
