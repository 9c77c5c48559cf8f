package accesscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// ClaimFlag names what a team requires of a sign-in at the identity provider.
type ClaimFlag struct {
	RequireClaim []string `sep:"none" placeholder:"CLAIM=VALUE" help:"Admit only ID tokens with this value in amr or acr, such as amr=mfa for a second factor. If you repeat the flag, a token needs all the values. Local users and the team's applications are not covered."`
}

// checkClaims checks the values of a flag.
func checkClaims(flag string, claims []string) error {
	for _, text := range claims {
		claim, value, _ := strings.Cut(text, "=")
		if !slices.Contains([]string{"amr", "acr"}, claim) || value == "" {
			return cli.Usagef("%s takes amr=VALUE or acr=VALUE, such as amr=mfa, not %.80q", flag, text)
		}
		if strings.Contains(value, ",") || strings.TrimSpace(value) != value {
			return cli.Usagef("%s takes one value, without commas or surrounding spaces, not %.80q", flag, text)
		}
		if err := checkLiteral(value); err != nil {
			return err
		}
	}
	return nil
}

// addClaims returns a team's required claims with those of the flag.
func (f *ClaimFlag) addClaims(old []string) ([]string, error) {
	all := sortedSet(slices.Concat(old, f.RequireClaim))
	classes := slices.DeleteFunc(slices.Clone(all), func(text string) bool { return !strings.HasPrefix(text, "acr=") })
	if len(classes) > 1 {
		return nil, cli.Usagef("a token has only one acr, so a team cannot require both %s and %s\n"+
			"To replace a team's value, also pass the old one to --remove-claim.", classes[0], classes[1])
	}
	return all, nil
}

// newClaims applies the flags to a team's required claims.
func (c *teamUpdate) newClaims(a *identity, old []string) ([]string, error) {
	for _, text := range without(c.RemoveClaim, old) {
		a.session.nothingToRemove(text)
	}
	return c.addClaims(without(old, c.RemoveClaim))
}

// requireClaimsFirst adds an update's new claims to the current trust policy. If the update then fails halfway,
// tokens without them do not get its new rights.
func (a *identity) requireClaimsFirst(ctx context.Context, next *rights.TeamTrust) error {
	current, _ := a.signOn()
	if next == nil || len(without(next.RequiredClaims, current.RequiredClaims)) == 0 {
		return nil
	}
	current.RequiredClaims = slices.Concat(current.RequiredClaims, next.RequiredClaims)
	current.Groups = without(current.Groups, without(current.Groups, next.Groups)) // the claims may need their room
	err := a.callWithName(ctx, "iam:UpdateAssumeRolePolicy", input{"PolicyDocument": current.Policy(a.session.account).String()}, nil)
	return explainTrustSize(err)
}

// explainTrustSize adds the remedy to IAM's refusal of a team's trust policy that is too long.
func explainTrustSize(err error) error {
	if err == nil || !strings.Contains(err.Error(), "ACLSizePerRole") {
		return err
	}
	return fmt.Errorf("%w\n%s", err, trustSizeAdvice)
}

const trustSizeAdvice = "The team's groups and required claims do not fit in a trust policy, so they were not saved. " +
	"Give it fewer groups, or divide them between teams"

// checkAccessKeys warns that a team's required claims cover neither its local users nor the applications that it runs.
func (c *checker) checkAccessKeys(claims, applications []string) {
	if len(claims) == 0 {
		return
	}
	if len(c.members) > 0 {
		c.warn("the team %s requires %s, but local users get its rights with only an access key: %s. To remove one: %s",
			c.name(), cell(claims), cell(userNames(c.members)), safetext.NewCommand("kmsd user update NAME").Flag("--remove-team", c.name()))
	}
	if len(applications) > 0 {
		c.warn("the team %s requires %s, but members can use the rights of its applications with only an access key: %s. To take one back: %s",
			c.name(), cell(claims), cell(applications), safetext.NewCommand("kmsd app update NAME").Flag("--remove-team", c.name()))
	}
}

// warnOfAccessKeys warns in a dry run of those whom new required claims do not cover. After a change, showTeam
// gives that warning.
func (c *teamUpdate) warnOfAccessKeys(ctx context.Context, a *identity, next *rights.TeamTrust) error {
	if !c.DryRun || len(c.RequireClaim) == 0 {
		return nil
	}
	if _, err := a.loadGroup(ctx); err != nil {
		return err
	}
	check := checker{identity: a}
	var applications []string
	if p, err := a.session.loadPolicy(ctx, a.name(), a); err == nil {
		applications = check.applications(ctx, p)
	} else {
		check.warn("could not check whether the team runs applications: %s", firstLine(err))
	}
	check.checkAccessKeys(next.RequiredClaims, applications)
	return nil
}

// warnOfRequiredClaims says which of a user's new teams require claims. It only warns if it cannot tell.
func (f MemberFlags) warnOfRequiredClaims(ctx context.Context, s *session, userName string) {
	for _, name := range sortedSet(f.Team) {
		team, err := s.forFamily(teams).find(ctx, name)
		if err != nil {
			s.note("Warning: could not check whether the team %s requires a second factor: %s", name, firstLine(err))
		}
		if team == nil {
			continue
		}
		if own, _ := team.signOn(); len(own.RequiredClaims) > 0 {
			s.note("Warning: the team %s requires %s, but %s gets its rights with only an access key.", name, cell(own.RequiredClaims), userName)
		}
	}
}
