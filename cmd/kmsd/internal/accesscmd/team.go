package accesscmd

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// Team is the group of commands.
type Team struct {
	Create teamCreate `cmd:"" effect:"changes" help:"Create a set of rights for people. Its members are local users, groups at the identity provider, or both." example:"kmsd team create pay --own pay/ --read-secrets shared/"`
	List   teamList   `cmd:"" effect:"reads" help:"List the teams and their members." example:"kmsd team list"`
	Show   teamShow   `cmd:"" effect:"reads" help:"Show a team's rights and members. It also checks whether another policy refuses the team." example:"kmsd team show shop"`
	Update teamUpdate `cmd:"" effect:"changes" help:"Add or remove rights, groups and required claims of a team. For local members, use kmsd user update." example:"kmsd team update shop --group shop-developers"`
	Delete teamDelete `cmd:"" effect:"destroys" help:"Delete a team and end its sessions. Its users, keys, secrets and parameters stay." example:"kmsd team delete shop"`
}

// loadGroup reads a team's IAM group into a.group and a.members, and returns the members.
func (a *identity) loadGroup(ctx context.Context) (members []entity, err error) {
	a.group, a.members, err = a.session.findGroup(ctx, a.name())
	return a.members, err
}

// findGroup returns a team's IAM group and its users, or nil if there is none. Groups have no tags, so only the path
// marks it as a team's.
func (s *session) findGroup(ctx context.Context, team string) (found *identity, members []entity, err error) {
	type response struct {
		Group entity
		Users []entity `xml:"Users>member"`
	}
	in := input{"GroupName": teams.prefix + team, "MaxItems": maxIAMPage}
	for page, err := range kmsclient.Pages[response](ctx, s.Client, "iam:GetGroup", in) {
		switch {
		case missing(err):
			return nil, nil, nil
		case err != nil:
			return nil, nil, err
		case page.Group.Path != teams.path:
			return nil, nil, teams.errNotManaged(page.Group.Arn)
		}
		found = &identity{session: s, entity: page.Group, kind: group}
		members = append(members, page.Users...)
	}
	return found, members, nil
}

// loadTeam reads a team's group and policy before a change.
func (a *identity) loadTeam(ctx context.Context) (*storedPolicy, []entity, error) {
	members, err := a.loadGroup(ctx)
	if err != nil {
		return nil, nil, err
	}
	p, err := a.session.loadUnsharedPolicy(ctx, a.name(), a)
	return p, members, err
}

// includesCaller reports whether the caller is one of a team's users, or a session of its role.
func (a *identity) includesCaller(members []entity) bool {
	isCaller := func(m entity) bool { return m.Arn == a.session.callerARN }
	return slices.ContainsFunc(members, isCaller) || strings.Contains(a.session.callerARN, ":assumed-role/"+a.RoleName+"/")
}

func errOwnTeam(name string) error {
	return cli.Usagef("you belong to %s, and could lose your rights halfway: leave it first, or ask another administrator", name)
}

// noteSurvivingAccess warns that removing groups or managed policies does not end what was set up with them.
func (s *session) noteSurvivingAccess(removed []string) {
	if len(without(removed, []string{auditorPolicy})) == 0 { // an auditor can set nothing up
		return
	}
	s.note("If the removed rights were used to assume other roles or create credentials, those still work.")
	s.note("kmsd user delete and kmsd user block end a person's sessions, and list the rest.")
}

func userNames(users []entity) []string {
	names := []string{}
	for _, u := range users {
		names = append(names, u.UserName)
	}
	return names
}

// A teamPlan is the state that a command gives a team.
type teamPlan struct {
	rights rights.Set
	// managed includes the policies of prefixes.
	managed []string
	// added are the managed policies that an update names. It attaches no others, even if only one holder has them.
	added []string
	// signOn is nil if the trust policy stays.
	signOn *rights.TeamTrust
}

// printPlan prints the policies that a team would get, for --dry-run.
func (s *session) printPlan(ctx context.Context, plan teamPlan) error {
	out := map[string]any{"policy": plan.rights.Policy(), "managedPolicies": append([]string{}, plan.managed...)}
	if owned := prefixes(plan.managed); len(owned) > 0 {
		documents := map[string]rights.Document{}
		for _, p := range owned {
			documents[p.PolicyARN(s.account)], _, _ = s.findPrefixPolicy(ctx, p) // the plan has checked the prefixes that it adds
		}
		out["prefixPolicies"] = documents
	}
	if plan.signOn != nil {
		out["trustPolicy"] = plan.signOn.Policy(s.account)
		if warning := plan.signOn.ClaimWarning(); warning != "" {
			s.note("Warning: %s", warning)
		}
	}
	return s.std.JSON(out)
}

// putRights gives a team the rights and managed policies of a plan. It detaches policies first, so that a later failure
// does not leave them attached.
func (a *identity) putRights(ctx context.Context, p *storedPolicy, plan teamPlan) error {
	if err := a.detachManaged(ctx, p, plan.managed); err != nil {
		return err
	}
	if err := a.putPolicy(ctx, p, plan.rights.Policy()); err != nil {
		return err
	}
	return a.attachManaged(ctx, p, plan.added)
}

func without(list, removed []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(removed, item) })
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
