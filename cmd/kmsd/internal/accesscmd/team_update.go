package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/apis/rights"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

type teamUpdate struct {
	Name string `arg:"" help:"The team."`
	OwnFlag
	RightsFlags
	ListKeys bool `help:"Let its members list the names of all keys, so that they find those that are shared with them. New teams can."`
	PolicyFlag
	GroupFlags
	ClaimFlag
	RemovalFlags
	RemoveOwn            []string `sep:"none" placeholder:"PREFIX/" help:"A prefix that it no longer owns, written as for --own. Its keys and values stay."`
	RemovePolicy         []string `sep:"none" placeholder:"NAME" help:"A managed policy that it loses."`
	RemoveGroup          []string `sep:"none" placeholder:"NAME" help:"A group whose members may no longer sign in to the team."`
	RemoveClaim          []string `sep:"none" placeholder:"CLAIM=VALUE" help:"A value of --require-claim that the team no longer requires."`
	RequireVerifiedEmail bool     `help:"Repair a team that admits unverified email addresses. Its provider, clients and addresses stay."`
	DryRun               bool     `help:"Print the new policies, and change nothing."`
	cli.Format
	target.KmsdOnly

	losesMembers bool // set once the trust policy admits fewer people
}

func (c *teamUpdate) Run(ctx context.Context, std *cli.Streams) error {
	if err := cmp.Or(c.checkGroups(), checkClaims("--require-claim", c.RequireClaim), checkClaims("--remove-claim", c.RemoveClaim)); err != nil {
		return err
	}
	if c.keepsRightsAndGroups() && c.keepsRequirements() {
		return cli.Usagef("name a change, such as --group NAME or --remove-secret PREFIX/")
	}
	if len(without(c.RequireClaim, c.RemoveClaim)) < len(c.RequireClaim) {
		return cli.Usagef("--require-claim and --remove-claim name the same value")
	}
	a, err := teams.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	var owned prefixChange
	if c.DryRun {
		return c.update(ctx, a, &owned)
	}
	show := func() error {
		c.reportGains(ctx, a.session, false) // the reports could outlast the lock
		c.reportLosses(ctx, a.session, owned)
		c.warnOfFormerMembers(ctx, a)
		return a.showTeam(ctx, c.JSON)
	}
	return a.updateAndShow(ctx, func(ctx context.Context) error { return c.update(ctx, a, &owned) }, show)
}

func (c *teamUpdate) warnOfFormerMembers(ctx context.Context, a *identity) {
	if c.losesMembers && a.session.warnOfKnownKeys(ctx, formerMembers, a.isTeam) {
		a.session.note("First block those people, or wait until their sessions have expired. Until then, they can create new access keys.")
	}
}

func (c *teamUpdate) keepsRightsAndGroups() bool {
	return c.empty() && c.removesNothing() && !c.ListKeys &&
		len(slices.Concat(c.Own, c.Policy, c.Group, c.RemoveOwn, c.RemovePolicy, c.RemoveGroup)) == 0
}

// keepsRequirements reports whether the flags leave the team's required claims and email verification unchanged.
func (c *teamUpdate) keepsRequirements() bool {
	return !c.RequireVerifiedEmail && len(c.RequireClaim)+len(c.RemoveClaim) == 0
}

// changeRequirements changes what a team requires of a token. It touches only the trust policy, so it also works if the
// team's rights were edited by other means.
func (c *teamUpdate) changeRequirements(ctx context.Context, a *identity) error {
	next, err := c.newSignOn(ctx, a)
	if err != nil {
		return err
	}
	if c.DryRun {
		printErr := a.session.std.JSON(map[string]any{"trustPolicy": next.Policy(a.session.account)})
		return cmp.Or(printErr, c.checkSignOn(ctx, a.session, next))
	}
	return c.putSignOn(ctx, a, *next)
}

// update changes the team, and records its prefixes in owned.
func (c *teamUpdate) update(ctx context.Context, a *identity, owned *prefixChange) error {
	if c.keepsRightsAndGroups() {
		return c.changeRequirements(ctx, a)
	}
	p, members, err := a.loadTeam(ctx)
	if err != nil {
		return err
	}
	plan, err := c.plan(ctx, a, p)
	if err != nil {
		return err
	}
	*owned = prefixChange{before: prefixes(p.otherPolicies()), after: prefixes(plan.managed)}
	a.session.warnOfOwned(owned.after, &c.RemovalFlags)
	removesRights := !c.removesNothing() || len(c.RemoveOwn)+len(c.RemovePolicy) > 0
	if removesRights && p.runsApplications() {
		a.session.note("Warning: members can still use all rights of the applications that the team runs.")
		a.session.note("Check each with kmsd app show.")
	}
	detached := withoutPrefixes(without(p.otherPolicies(), plan.managed))
	if slices.Contains(detached, adminPolicy) && a.includesCaller(members) {
		return errOwnTeam(c.Name)
	}
	if c.DryRun {
		c.reportGains(ctx, a.session, true)
		c.reportLosses(ctx, a.session, *owned)
		c.noteUnchecked(a.session)
		return cmp.Or(a.session.printPlan(ctx, plan), c.checkSignOn(ctx, a.session, plan.signOn))
	}
	if err := a.requireClaimsFirst(ctx, plan.signOn); err != nil {
		return err
	}
	// The rights come before the groups, so that a new group never has those that this command removes.
	if err := a.putRights(ctx, p, plan); err != nil {
		return fmt.Errorf("%w\nRepeat the command to finish the update", err)
	}
	a.session.noteSurvivingAccess(detached)
	if plan.signOn == nil {
		return nil
	}
	return c.putSignOn(ctx, a, *plan.signOn)
}

func (c *teamUpdate) putSignOn(ctx context.Context, a *identity, next rights.TeamTrust) error {
	if err := c.prepareIssuer(ctx, a.session); err != nil {
		return err
	}
	old, _ := a.signOn()
	admittedUnverified := a.admitsUnverified()
	if err := a.putTrustPolicy(ctx, next.Policy(a.session.account)); err != nil {
		return explainTrustSize(err)
	}
	dropsGroups := len(old.Groups) > 0 && !old.SharesGroupsWith(next)
	c.losesMembers = dropsGroups || admittedUnverified || len(c.RemoveGroup) > 0
	if c.losesMembers {
		a.session.note("Existing sessions have the team's rights, also new ones, until they expire. To end a person's now, run kmsd user block.")
	}
	if added := without(next.RequiredClaims, old.RequiredClaims); len(added) > 0 && len(old.Groups) > 0 {
		a.session.note("Sessions that began without %s last until they expire.", cell(added))
		a.session.note("To end the sessions of all accounts now, an operator runs: kmsd account revoke-sessions")
	}
	return nil
}

func (c *teamUpdate) plan(ctx context.Context, a *identity, p *storedPolicy) (plan teamPlan, err error) {
	plan.rights, err = a.newRights(ctx, p, &c.RightsFlags, &c.RemovalFlags)
	if err != nil {
		return plan, err
	}
	if c.ListKeys && !plan.rights.ListsKeys && !plan.rights.HasRoomToListKeys() {
		return plan, cli.Usagef("the team's policy has no room for --list-keys: %s", roomAdvice(plan.rights, true))
	}
	plan.rights.ListsKeys = plan.rights.ListsKeys || c.ListKeys
	added, err := c.findPolicies(ctx, a.session)
	if err != nil {
		return plan, err
	}
	a.session.warnOfAdministrator(ctx, a.name(), added)
	owned, err := c.prefixPolicies(a.session)
	if err != nil {
		return plan, err
	}
	if err := a.session.checkPrefixes(ctx, a.name(), owned); err != nil {
		return plan, err
	}
	added = append(added, owned...)
	kept, err := a.session.removePrefixes(p.otherPolicies(), added, c.RemoveOwn)
	if err != nil {
		return plan, err
	}
	for _, name := range c.RemovePolicy {
		if p.runsApplications() && len(named([]string{p.runPolicy}, name)) > 0 {
			return plan, cli.Usagef("--remove-policy %s stands for the team's applications: use kmsd app update with --remove-team", name)
		}
		removed := named(p.otherPolicies(), name)
		if len(removed) == 0 {
			a.session.nothingToRemove(name)
		}
		kept = without(kept, removed)
	}
	plan.added = added
	plan.managed = sortedSet(append(kept, added...))
	if err := c.checkRoom(plan.managed, p.room()); err != nil {
		return plan, err
	}
	plan.signOn, err = c.newSignOn(ctx, a)
	return plan, err
}

// newSignOn applies the flags to a team's groups and required claims. It returns nil if no flag changes them.
func (c *teamUpdate) newSignOn(ctx context.Context, a *identity) (*rights.TeamTrust, error) {
	if len(c.Group)+len(c.RemoveGroup) == 0 && c.keepsRequirements() {
		return nil, nil
	}
	old, generated := a.signOn()
	if !generated {
		return nil, a.session.errEdited("the trust policy of " + a.Arn)
	}
	for _, name := range without(c.RemoveGroup, old.Groups) {
		for _, held := range without(old.Groups, slices.Concat(c.Group, c.RemoveGroup)) {
			if strings.EqualFold(held, name) {
				return nil, cli.Usagef("--remove-group %s matches nothing, because case matters: the team has %s", name, held)
			}
		}
		a.session.nothingToRemove(name)
	}
	old.Groups = without(old.Groups, c.RemoveGroup)
	claims, err := c.newClaims(a, old.RequiredClaims)
	if err != nil {
		return nil, err
	}
	old.RequiredClaims = claims
	next, err := c.addGroups(ctx, a.session, old)
	if err != nil {
		return nil, err
	}
	if unnamed := without(old.Groups, next.Groups); len(unnamed) > 0 {
		return nil, cli.Usagef("the issuer or its claim changes, so the team would lose its other groups. "+
			"Nothing was changed. Also name these with --group or --remove-group: %s", cell(unnamed))
	}
	if c.RequireVerifiedEmail && !next.AdmitsByEmail() {
		return nil, cli.Usagef("--require-verified-email is only for a team whose groups are addresses in the claim email")
	}
	if unnamed := without(next.Groups, c.Group); a.lockRefused && len(unnamed) > 0 {
		return nil, fmt.Errorf("without the lock, keeping a group could undo another command's revocation. "+
			"Nothing was changed. Also name these with --group or --remove-group: %s", cell(unnamed))
	}
	alreadyRequired := old.SharesGroupsWith(*next) && !a.admitsUnverified()
	if next.AdmitsByEmail() && !alreadyRequired {
		a.session.note("Warning: %s", teamclaims.VerificationWarning)
	}
	return next, c.warnOfAccessKeys(ctx, a, next)
}
