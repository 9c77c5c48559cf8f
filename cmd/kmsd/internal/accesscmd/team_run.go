package accesscmd

import (
	"context"
	"fmt"
	"path"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/apis/ownership"
)

// asRunner identifies a team in the tags of its applications.
func (a *identity) asRunner() ownership.Runner {
	return ownership.Runner{Team: a.name(), RoleID: a.RoleId}
}

// openRunner returns a team, and fails unless it can be given an application.
func (s *session) openRunner(ctx context.Context, name string) (*identity, error) {
	team, err := s.about(teams).existing(ctx, name)
	if err == nil {
		_, err = team.loadRunPolicy(ctx)
	}
	return team, err
}

// loadRunPolicy reads the policy with which a team runs applications. It refuses one that could give any other
// right, or give the applications to anyone else.
func (a *identity) loadRunPolicy(ctx context.Context) (*storedPolicy, error) {
	own, _, err := a.loadTeam(ctx)
	if err != nil {
		return nil, err
	}
	switch p, err := a.readPolicy(ctx, own.runPolicy, own.attachments); {
	case err != nil:
		return nil, err
	case a.group == nil || !own.attached:
		return nil, fmt.Errorf("the team %s is incomplete: repeat kmsd team create", a.name())
	case p.shared:
		return nil, errShared(p)
	case own.runsApplications() && !runPolicy(a.account, a.asRunner()).equals(p.text):
		return nil, fmt.Errorf("the policy %s was made or edited by other means: detach it from the team's role and group first", p.arn)
	case !own.runsApplications() && len(own.others()) >= maxOtherPolicies:
		return nil, cli.Usagef("the team %s has %d prefixes and managed policies, and running applications needs the room of one",
			a.name(), maxOtherPolicies)
	default:
		return p, nil
	}
}

// letRun gives a team the policy with which it runs applications. It replaces a deleted team's leftover.
func (s *session) letRun(ctx context.Context, team *identity) error {
	defer func() { s.done = append(s.done, team.done...) }()
	asked := team.asRunner()
	d := runPolicy(s.account, asked)
	return team.withLock(ctx, func(ctx context.Context) error {
		if team.asRunner() != asked {
			return fmt.Errorf("another command has replaced the team %s meanwhile", team.name())
		}
		p, err := team.loadRunPolicy(ctx)
		switch {
		case err != nil:
		case !p.exists:
			in := input{"Path": ownership.RunPolicyPath, "PolicyName": path.Base(p.arn), "PolicyDocument": d.String()}
			err = team.Call(ctx, "iam:CreatePolicy", in, nil)
		case !d.equals(p.text):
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

// applications returns the names of those that a team runs. It warns if the policy for that was edited.
func (c *checker) applications(ctx context.Context, own *storedPolicy) (names []string) {
	if !own.runsApplications() {
		return nil
	}
	if text, err := c.policyText(ctx, own.runPolicy); err == nil && !runPolicy(c.account, c.asRunner()).equals(text) {
		c.warn("the policy %s was edited by other means, so the team may have other rights than running applications gives", path.Base(own.runPolicy))
	}
	found, err := c.handedOver(ctx, c.isRunner)
	if err != nil {
		c.warn("could not list the applications that the team runs, whose rights it has too: %s", firstLine(err))
	}
	for _, app := range found {
		names = append(names, app.Name)
	}
	return names
}

func (a *identity) isRunner(r ownership.Runner) bool { return r == a.asRunner() }
