package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// OwnFlag names the prefixes that a team owns.
type OwnFlag struct {
	Own []string `sep:"none" placeholder:"PREFIX/" help:"A prefix under which its members create and delete keys, secrets and parameters in this Region, and share those keys with applications. For another Region, write REGION:PREFIX/."`
}

// maxOtherPolicies is how many managed policies a team can have besides its own, under IAM's limit for a role or group.
const maxOtherPolicies = 9

// prefixes returns the prefixes among some managed policies.
func prefixes(policies []string) (owned []ownership.Prefix) {
	for _, arn := range policies {
		if p, ok := ownership.OfPolicy(arn); ok {
			owned = append(owned, p)
		}
	}
	return owned
}

func anyCovers(owned []ownership.Prefix, region, name string) bool {
	return slices.ContainsFunc(owned, func(p ownership.Prefix) bool { return p.Covers(region, name) })
}

// withoutPrefixes returns the managed policies that stand for no prefix.
func withoutPrefixes(policies []string) []string {
	return slices.DeleteFunc(slices.Clone(policies), func(arn string) bool {
		_, isPrefix := ownership.OfPolicy(arn)
		return isPrefix
	})
}

// prefixOf returns the prefix that a value of --own or --remove-own names. A script of --exact lines could not otherwise give a team
// prefixes in two Regions.
func (s *session) prefixOf(value string) ownership.Prefix {
	if region, name, found := strings.Cut(value, ":"); found && awstypes.ValidRegion(region) {
		return ownership.Prefix{Name: name, Region: region}
	}
	return ownership.Prefix{Name: value, Region: s.Region()}
}

// ownValue is the inverse of prefixOf.
func (s *session) ownValue(p ownership.Prefix) string {
	return strings.TrimPrefix(p.Region+":"+p.Name, s.Region()+":")
}

// prefixPolicies returns the ARNs of the policies of --own, which may not exist yet.
func (f *OwnFlag) prefixPolicies(s *session) (arns []string, err error) {
	for _, name := range f.Own {
		p := s.prefixOf(name)
		if err := ownership.Check(p.Name); err != nil {
			return nil, cli.Usagef("--own %q: %w", name, err)
		}
		if editions := rights.PrefixPolicy(s.account, p); !editions(editions.NewestThatFits()).Fits() {
			return nil, cli.Usagef("--own %s: the policy would be too large for IAM: choose a shorter prefix", name)
		}
		arns = append(arns, p.PolicyARN(s.account))
	}
	return arns, nil
}

// checkPrefixes refuses the prefixes among some managed policies that a team cannot get.
func (s *session) checkPrefixes(ctx context.Context, team string, policies []string) error {
	for _, p := range prefixes(policies) {
		if err := s.checkUnowned(ctx, team, p); err != nil {
			return err
		}
		if _, _, err := s.findPrefixPolicy(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// room returns how many prefixes and managed policies the team of a policy can have.
func (p *storedPolicy) room() int {
	if p.runsApplications() {
		return maxOtherPolicies - 1
	}
	return maxOtherPolicies
}

func (f *OwnFlag) checkRoom(managed []string, room int) error {
	if len(f.Own) > 0 && len(managed) > room {
		return cli.Usagef("the team has room for %d prefixes and managed policies together: choose a prefix that covers several", room)
	}
	return nil
}

// checkUnowned refuses a prefix that overlaps one of another owner.
func (s *session) checkUnowned(ctx context.Context, team string, p ownership.Prefix) error {
	owners, err := cli.FindOwners(ctx, s.Client, p.Overlaps)
	if err != nil {
		return fmt.Errorf("--own %s: looking for other owners: %w", p.Name, err)
	}
	for _, other := range owners {
		if !strings.EqualFold(other.Name, "team "+team) {
			return cli.Usagef("--own %s: %s owns %s, and a name can have only one owner", p.Name, other.Name, other.Prefix.Name)
		}
	}
	return nil
}

// findPrefixPolicy returns a prefix's policy in its stored edition, or else as a new one. It refuses another text,
// which could give any right.
func (s *session) findPrefixPolicy(ctx context.Context, p ownership.Prefix) (d rights.Document, exists bool, err error) {
	editions := rights.PrefixPolicy(s.account, p)
	d = editions(editions.NewestThatFits())
	found, err := s.readPolicy(ctx, p.PolicyARN(s.account), nil)
	if err != nil || !found.exists {
		return d, false, err
	}
	stored, generated := editions.EditionOf(found.text)
	if !generated {
		return d, true, fmt.Errorf("--own %s: the policy %s was made or edited by other means: delete it first", p.Name, found.arn)
	}
	return editions(stored), true, nil
}

// attachManaged attaches managed policies, and creates those of prefixes.
func (a *identity) attachManaged(ctx context.Context, stored *storedPolicy, policies []string) error {
	for _, p := range prefixes(policies) {
		if err := a.attachPrefix(ctx, stored, p); err != nil {
			return err
		}
	}
	return a.attach(ctx, stored, withoutPrefixes(policies)...)
}

// attachPrefix gives a team the policy of a prefix, and creates that if necessary. Two teams have separate locks, so it
// then looks for another owner again, and detaches the policy if there is one.
func (a *identity) attachPrefix(ctx context.Context, stored *storedPolicy, p ownership.Prefix) error {
	arn := p.PolicyARN(a.session.account)
	d, exists, err := a.session.findPrefixPolicy(ctx, p)
	if err == nil && !exists {
		in := input{"Path": ownership.PolicyPath, "PolicyName": p.PolicyName(), "PolicyDocument": d.String()}
		err = a.session.Call(ctx, "iam:CreatePolicy", in, nil)
	}
	if err == nil {
		err = a.attach(ctx, stored, arn)
	}
	if err != nil || slices.Contains(stored.otherPolicies(), arn) {
		return err
	}
	if err = a.session.checkUnowned(ctx, a.name(), p); err != nil {
		for _, holder := range a.holders() {
			err = errors.Join(err, holder.callWithName(ctx, "iam:Detach%sPolicy", input{"PolicyArn": arn}, nil))
		}
	}
	return err
}

// detachManaged detaches all managed policies but the kept ones, and deletes the unedited ones of prefixes.
func (a *identity) detachManaged(ctx context.Context, stored *storedPolicy, kept []string) error {
	policies := without(stored.otherPolicies(), kept)
	if err := a.detach(ctx, stored, policies...); err != nil {
		return err
	}
	var lost []string
	for _, p := range prefixes(policies) {
		if _, _, err := a.session.findPrefixPolicy(ctx, p); err == nil { // an edited text could not be generated again
			a.deleteIfUnused(ctx, p.PolicyARN(a.session.account))
		}
		if !anyCovers(prefixes(kept), p.Region, p.Name) {
			lost = append(lost, a.session.prefixName(p))
		}
	}
	if len(lost) > 0 {
		a.session.note("The team no longer owns %s.", cell(lost))
		a.session.note("Its keys and values stay, and so do the shares that members made.")
	}
	return nil
}

// removePrefixes returns the managed policies that stay after --remove-own. It refuses a name that the team
// does not have if another of its prefixes was probably meant, unless the command also adds that one.
func (s *session) removePrefixes(held, added, names []string) (kept []string, err error) {
	kept = held
	for _, name := range names {
		kept = without(kept, []string{s.prefixOf(name).PolicyARN(s.account)})
	}
	for _, name := range names {
		removed := s.prefixOf(name)
		if err := ownership.Check(removed.Name); err != nil {
			return nil, cli.Usagef("--remove-own %q: %w", name, err)
		}
		if slices.Contains(prefixes(added), removed) {
			return nil, cli.Usagef("--own and --remove-own name the same prefix")
		}
		if slices.Contains(prefixes(held), removed) {
			continue
		}
		for _, p := range prefixes(without(kept, added)) {
			isElsewhere := p.Name == name // never for a value with a Region
			if p.Overlaps(removed) || isElsewhere {
				return nil, cli.Usagef("--remove-own %s: the team would still own %s, so nothing was changed", name, s.prefixName(p))
			}
		}
		s.nothingToRemove(name)
	}
	return kept, nil
}

// warnOfOwned warns if removed secrets or parameters stay accessible under a prefix that the team owns.
func (s *session) warnOfOwned(owned []ownership.Prefix, f *RemovalFlags) {
	var removed []string
	for _, name := range f.RemoveSecret {
		removed = append(removed, s.toARN("secretsmanager", "secret:", name))
	}
	for _, path := range f.RemoveParameterPath {
		removed = append(removed, s.pathARN(path)+"/")
	}
	for _, p := range owned {
		overlaps := func(arn string) bool {
			parsed, _ := awstypes.ParseARN(arn)
			name := strings.TrimPrefix(strings.TrimPrefix(parsed.Resource, "secret:"), "parameter/")
			isPrefix := strings.HasSuffix(name, "/")
			return p.Covers(parsed.Region, name) || (isPrefix && p.Overlaps(ownership.Prefix{Name: name, Region: parsed.Region}))
		}
		if slices.ContainsFunc(removed, overlaps) {
			s.note("Warning: the team still owns %s, and keeps every right there. To end that, use --remove-own.", s.prefixName(p))
		}
	}
}

// prefixName returns a prefix for display, with its Region unless that is the command's.
func (s *session) prefixName(p ownership.Prefix) string {
	if p.Region == s.Region() {
		return p.Name
	}
	return p.Name + " in " + p.Region
}
