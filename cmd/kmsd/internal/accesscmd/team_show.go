package accesscmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

type teamList struct {
	cli.Format
	target.KmsdOnly
}

type teamSummary struct {
	summary
	rights.TeamTrust
	Users []string `json:"users"`
}

func (a *identity) teamSummary(ctx context.Context) (teamSummary, error) {
	members, err := a.loadGroup(ctx)
	groups, _ := a.signOn()
	return teamSummary{a.summary(), groups, userNames(members)}, err
}

func (c *teamList) Run(ctx context.Context, std *cli.Streams) error {
	_, all, err := teams.list(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	summaries, err := kmsclient.ReadEach(kmsclient.MaxReads, all, func(a *identity) (teamSummary, error) { return a.teamSummary(ctx) })
	if err != nil {
		return err
	}
	rows := [][]string{{"NAME", "USERS", "GROUPS"}}
	for i, a := range all {
		s := summaries[i]
		groups := cell(s.Groups)
		if _, generated := a.signOn(); !generated {
			groups = "(edited trust policy)"
		}
		rows = append(rows, []string{s.Name, cell(s.Users), groups})
	}
	return c.List(std, summaries, rows)
}

type teamShow struct {
	Name string `arg:"" help:"The team."`
	cli.Format
	target.KmsdOnly
}

func (c *teamShow) Run(ctx context.Context, std *cli.Streams) error {
	a, err := teams.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	return a.showTeam(ctx, c.JSON)
}

type teamDetails struct {
	teamSummary
	rights.Set
	Owns      []ownership.Prefix `json:"owns,omitempty"`
	Runs      []string           `json:"applications,omitempty"`
	Policies  []string           `json:"managedPolicies,omitempty"`
	Additions []string           `json:"additions,omitempty"`
	Warnings  []string           `json:"warnings,omitempty"`
	heldShares
}

func (a *identity) showTeam(ctx context.Context, asJSON bool) error {
	s, err := a.teamSummary(ctx)
	if err != nil {
		return err
	}
	p, err := a.session.loadPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	additions, err := a.teamAdditions(ctx, p)
	if err != nil {
		return err
	}
	search := a.searchShares(ctx)
	c := checker{identity: a}
	r := c.storedRights(ctx, p)
	c.checkRemovedKeys(ctx, r)
	c.checkGroups(ctx)
	for _, owned := range prefixes(p.otherPolicies()) {
		c.checkPrefixPolicy(ctx, owned)
	}
	runs := c.applications(ctx, p)
	c.checkAccessKeys(s.RequiredClaims, runs)
	shares := <-search
	if asJSON {
		return a.session.std.JSON(teamDetails{s, r, prefixes(p.otherPolicies()), runs, withoutPrefixes(p.otherPolicies()), additions, c.warnings, shares})
	}
	t := s.table()
	for _, owned := range prefixes(p.otherPolicies()) {
		t.add("Owns", a.session.prefixName(owned))
	}
	t.addRights(r)
	t.add("Runs application", runs...)
	t.add("Policy", withoutPrefixes(p.otherPolicies())...)
	t.add("Also has", additions...)
	t.add("User", s.Users...)
	for _, name := range s.Groups {
		t.add("Group", name+" at "+s.Issuer)
	}
	t.add("Required claim", s.RequiredClaims...)
	t = append(t, a.session.shareRows(ctx, shares)...)
	return a.session.printDetails(ctx, t)
}

// checkPrefixPolicy warns if a prefix's policy was edited, and notes if it is outdated.
func (c *checker) checkPrefixPolicy(ctx context.Context, owned ownership.Prefix) {
	p, err := c.session.readPolicy(ctx, owned.PolicyARN(c.session.account), nil)
	if err != nil || !p.exists {
		return
	}
	editions := rights.PrefixPolicy(c.session.account, owned)
	if _, generated := editions.EditionOf(p.text); !generated {
		c.warn("the policy %s was edited by other means, so the team may have other rights than owning %s gives", owned.PolicyName(), owned.Name)
	}
	c.session.noteOutdated(p, editions)
}

// teamAdditions lists what a team's role and group have that kmsd team does not manage.
func (a *identity) teamAdditions(ctx context.Context, p *storedPolicy) (all []string, err error) {
	for _, holder := range a.holders() {
		found, err := holder.additions(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, without(found, append(p.otherPolicies(), p.runPolicy))...)
	}
	return all, nil
}

// checkGroups warns if strangers may get into a team's groups, or if the groups do not match the settings of single
// sign-on.
func (c *checker) checkGroups(ctx context.Context) {
	own, generated := c.signOn()
	if !generated {
		c.warn("the groups are not shown, because the trust policy was edited by other means")
	}
	if len(own.Groups) == 0 {
		return
	}
	if c.admitsUnverified() {
		c.warn("the team admits unverified email addresses. %s", teamclaims.Repair(c.session.account, c.name()))
	}
	if warning := own.ClaimWarning(); warning != "" {
		c.warn("%s", warning)
	}
	switch active, err := c.session.activeSignOn(ctx); {
	case err != nil:
		c.warn("could not compare the groups with the single sign-on settings: %s", firstLine(err))
	case active == nil:
	case !active.SharesGroupsWith(own) || len(without(active.Audiences, own.Audiences)) > 0:
		c.warn("the groups are for another issuer, client or claim than single sign-on uses. To admit a group of %s, run: %s",
			active.Issuer, addGroupCommand(c.name()))
	}
}
