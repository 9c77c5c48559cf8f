package accesscmd

import (
	"context"
	"fmt"
	"path"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// teamRef returns the name and unique ID by which the tags of a team's applications refer to it.
func (a *identity) teamRef() ownership.TeamRef {
	return ownership.TeamRef{Team: a.name(), RoleID: a.RoleId}
}

// findTeamToRun returns the team that is to run an application, and fails if it cannot be given one. It warns if the
// team requires claims, which an application's access key does not need.
func (s *session) findTeamToRun(ctx context.Context, name string) (*identity, error) {
	team, err := s.forFamily(teams).findExisting(ctx, name)
	if err != nil {
		return nil, err
	}
	if _, err := team.loadRunPolicy(ctx); err != nil {
		return nil, err
	}
	if own, _ := team.signOn(); len(own.RequiredClaims) > 0 {
		s.note("Warning: the team %s requires %s, but members can use this application's rights with only an access key.", team.name(), cell(own.RequiredClaims))
	}
	return team, nil
}

// loadRunPolicy reads the policy with which a team runs applications. It refuses one that could give any other
// right, or give the applications to anyone else.
func (a *identity) loadRunPolicy(ctx context.Context) (*storedPolicy, error) {
	own, _, err := a.loadTeam(ctx)
	if err != nil {
		return nil, err
	}
	switch p, err := a.session.readPolicy(ctx, own.runPolicy, own.attachments); {
	case err != nil:
		return nil, err
	case a.group == nil || !own.attached:
		return nil, fmt.Errorf("the team %s is incomplete: repeat kmsd team create", a.name())
	case p.shared:
		return nil, errShared(p)
	case own.runsApplications() && !rights.RunPolicy(a.session.account, a.teamRef()).Equals(p.text):
		return nil, fmt.Errorf("the policy %s was made or edited by other means: detach it from the team's role and group first", p.arn)
	case !own.runsApplications() && len(own.otherPolicies()) >= maxOtherPolicies:
		return nil, cli.Usagef("the team %s has %d prefixes and managed policies, and running applications needs the room of one",
			a.name(), maxOtherPolicies)
	default:
		return p, nil
	}
}

// attachRunPolicy gives a team the policy with which it runs applications. It replaces the text of one that a deleted
// team has left.
func (s *session) attachRunPolicy(ctx context.Context, team *identity) error {
	defer func() { s.changes = append(s.changes, team.session.changes...) }()
	asked := team.teamRef()
	d := rights.RunPolicy(s.account, asked)
	return team.withLock(ctx, func(ctx context.Context) error {
		if team.teamRef() != asked {
			return fmt.Errorf("another command has replaced the team %s meanwhile", team.name())
		}
		p, err := team.loadRunPolicy(ctx)
		switch {
		case err != nil:
		case !p.exists:
			in := input{"Path": ownership.RunPolicyPath, "PolicyName": path.Base(p.arn), "PolicyDocument": d.String()}
			err = team.session.Call(ctx, "iam:CreatePolicy", in, nil)
		case !d.Equals(p.text):
			err = team.addVersion(ctx, p, d)
		}
		if err != nil {
			return err
		}
		return team.attach(ctx, p, p.arn)
	})
}

// runsApplications reports whether the team of a policy has been handed an application, now or earlier.
func (p *storedPolicy) runsApplications() bool { return p.holdersOf(p.runPolicy) > 0 }

// applications returns the names of the applications that a team runs. It warns if the policy for running them was
// edited.
func (c *checker) applications(ctx context.Context, own *storedPolicy) (names []string) {
	if !own.runsApplications() {
		return nil
	}
	if text, err := c.session.policyText(ctx, own.runPolicy); err == nil && !rights.RunPolicy(c.session.account, c.teamRef()).Equals(text) {
		c.warn("the policy %s was edited by other means, so the team may have other rights than running applications gives", path.Base(own.runPolicy))
	}
	found, err := c.session.applicationsOf(ctx, c.isTeam)
	if err != nil {
		c.warn("could not list the applications that the team runs, whose rights it has too: %s", firstLine(err))
	}
	for _, app := range found {
		names = append(names, app.Name)
	}
	return names
}

// isTeam reports whether an application's tag refers to this team, and not to a deleted one of the same name.
func (a *identity) isTeam(r ownership.TeamRef) bool { return r == a.teamRef() }
