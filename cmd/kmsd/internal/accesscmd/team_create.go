package accesscmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/rights"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

type teamCreate struct {
	Name string `arg:"" help:"The name of the team. Its IAM role and group are named team-NAME."`
	OwnFlag
	RightsFlags
	NoRightsFlag
	PolicyFlag
	GroupFlags
	ClaimFlag
	ExactFlag
	DryRun bool `help:"Print the policies, and change nothing."`
	cli.Format
	target.KmsdOnly
}

func (c *teamCreate) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() && len(c.Policy)+len(c.Own) == 0 && !c.NoRights {
		return cli.Usagef("name what the team may use, for example with --own, --key, --read-secrets, --write-secrets or --policy, or pass --no-rights")
	}
	if err := cmp.Or(teams.checkName(c.Name), c.checkGroups(), checkClaims("--require-claim", c.RequireClaim)); err != nil {
		return err
	}
	s, err := teams.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	if c.Exact {
		return c.runExact(ctx, s)
	}
	plan, err := c.plan(ctx, s)
	if err != nil {
		return err
	}
	if err := s.checkPrefixes(ctx, c.Name, plan.managed); err != nil {
		return err
	}
	s.warnOfAdministrator(ctx, c.Name, withoutPrefixes(plan.managed))
	if plan.signOn.AdmitsByEmail() {
		s.note("Warning: %s", teamclaims.VerificationWarning)
	}
	c.reportGains(ctx, s, c.DryRun)
	if c.DryRun {
		return cmp.Or(s.printPlan(ctx, plan), c.preview(ctx, s, plan))
	}
	a, err := c.ensureRole(ctx, s, plan)
	if err != nil {
		return s.withProgress(err)
	}
	if err := a.withLock(ctx, func(ctx context.Context) error { return a.completeTeam(ctx, plan) }); err != nil {
		return s.withProgress(err)
	}
	s.note("Created the team %s.", c.Name)
	if err := a.showTeam(ctx, c.JSON); err != nil {
		return s.withProgress(err)
	}
	if kinds := plan.listableKinds(); len(kinds) > 0 {
		s.note("Members can also list the names of what they cannot use: %s.", cell(kinds))
	}
	if len(c.Group) == 0 {
		s.note("To add a person: %s", safetext.NewCommand("kmsd user create NAME").Flag("--team", c.Name).Trusted("--invite"))
		s.note("To add a group of single sign-on: %s", addGroupCommand(c.Name))
	}
	return nil
}

// listableKinds returns the kinds of resources whose names the team's generated policies reveal.
func (p teamPlan) listableKinds() (kinds []string) {
	isOwner := len(prefixes(p.managed)) > 0
	if isOwner || p.rights.ListsKeys || p.rights.UsesKeys() {
		kinds = append(kinds, "keys")
	}
	if isOwner || len(p.rights.Readable(rights.Secrets)) > 0 {
		kinds = append(kinds, "secrets")
	}
	if isOwner || len(p.rights.Readable(rights.Parameters)) > 0 {
		kinds = append(kinds, "parameters")
	}
	return kinds
}

func (c *teamCreate) plan(ctx context.Context, s *session) (plan teamPlan, err error) {
	plan.rights = rights.None()
	plan.rights.ForPeople = true
	if err := c.addTo(ctx, s, &plan.rights); err != nil {
		return plan, err
	}
	plan.rights.ListsKeys = plan.rights.HasRoomToListKeys()
	managed, err := c.findPolicies(ctx, s)
	if err != nil {
		return plan, err
	}
	owned, err := c.prefixPolicies(s)
	if err != nil {
		return plan, err
	}
	plan.managed = sortedSet(append(managed, owned...))
	if err := c.checkRoom(plan.managed, maxOtherPolicies); err != nil {
		return plan, err
	}
	claims, err := c.addClaims(nil)
	if err != nil {
		return plan, err
	}
	plan.signOn, err = c.addGroups(ctx, s, rights.TeamTrust{RequiredClaims: claims})
	return plan, err
}

// preview fails in a dry run where the creation would.
func (c *teamCreate) preview(ctx context.Context, s *session, plan teamPlan) error {
	a, err := c.findRole(ctx, s)
	if err != nil {
		return err
	}
	if a == nil {
		return c.checkSignOn(ctx, s, plan.signOn)
	}
	p, _, err := a.loadTeam(ctx)
	if err != nil {
		return err
	}
	return a.compareTeam(p, &plan)
}

// findRole returns the team's role, or nil if the name is free. The role is created first and deleted last, so a group
// without it is someone else's.
func (c *teamCreate) findRole(ctx context.Context, s *session) (*identity, error) {
	a, err := s.find(ctx, c.Name)
	if a != nil || err != nil {
		return a, err
	}
	taken, _, err := s.findGroup(ctx, c.Name)
	if err != nil {
		return nil, err
	}
	if taken != nil {
		return nil, s.errNotManaged(taken.Arn)
	}
	_, err = s.loadUnsharedPolicy(ctx, c.Name, nil)
	return nil, err
}

// ensureRole returns the team's role, and creates it if necessary.
func (c *teamCreate) ensureRole(ctx context.Context, s *session, plan teamPlan) (*identity, error) {
	a, err := c.findRole(ctx, s)
	if a != nil || err != nil {
		return a, err
	}
	if err := c.prepareIssuer(ctx, s); err != nil {
		return nil, err
	}
	in := s.pathAndTag(c.Name)
	in["AssumeRolePolicyDocument"] = plan.signOn.Policy(s.account).String()
	a, err = s.callForIdentity(ctx, "Create", role, c.Name, in)
	return a, explainTrustSize(err)
}

// compareTeam fails if the team exists with other settings. It takes ListsKeys over into the plan, so that a stored team
// gains no right.
func (a *identity) compareTeam(p *storedPolicy, plan *teamPlan) error {
	if stored, generated := rights.Of(p.text); generated {
		plan.rights.ListsKeys = stored.ListsKeys
	}
	sameTrust := plan.signOn.Generates(unescape(a.AssumeRolePolicyDocument), a.session.account)
	sameRights := plan.rights.Generates(p.text) && slices.Equal(p.otherPolicies(), plan.managed)
	hasMore := len(without(p.otherPolicies(), plan.managed)) > 0
	if !sameTrust || hasMore || (p.attached && !sameRights) {
		return a.session.errOtherSettings(a.name())
	}
	return nil
}

// completeTeam makes whatever is missing of the group and the policies. It attaches the team's own policy
// last, so a team that has it is complete.
func (a *identity) completeTeam(ctx context.Context, plan teamPlan) error {
	p, _, err := a.loadTeam(ctx)
	if err != nil {
		return a.session.errIncomplete(a.name(), err)
	}
	if err := a.compareTeam(p, &plan); err != nil {
		return err
	}
	if a.group == nil {
		a.group, err = a.session.callForIdentity(ctx, "Create", group, a.name(), input{"Path": a.session.path})
	}
	if err == nil {
		err = a.attachManaged(ctx, p, plan.managed)
	}
	if err == nil {
		err = a.putPolicy(ctx, p, plan.rights.PolicyKeeping(p.text))
	}
	if err != nil {
		return a.session.errIncomplete(a.name(), err)
	}
	return nil
}
