package keyshare

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unique"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// Preview completes the check of a proposed key policy: with who gains and who loses access if it is valid, and
// otherwise with the deleted principals that it names.
func Preview(r *service.Request, proposed string, out *admin.CheckKeyPolicyResponse) error {
	if !out.Valid {
		out.Deleted, out.WithoutDeleted = dropDeleted(r.View, proposed)
		return nil
	}
	key := r.Keys[0].Key
	if key == nil || !r.May(getKeyPolicy, key.ARN()) {
		return nil
	}
	stored, _ := r.View.PolicyText(key.PolicyHash)
	current, err := service.ShowPolicy(r.View, stored)
	if err != nil {
		return err
	}
	c := comparison{directory: directory{r.View, key.Account}, key: key}
	c.actions = sortedSet(slices.Concat(levelActions(key, admin.LevelUse), levelActions(key, admin.LevelAdmin), unsharedActions(key)))
	before, errBefore := c.read(stored, current)
	after, errAfter := c.read(proposed, proposed)
	if err := cmp.Or(errBefore, errAfter); err != nil {
		return err
	}
	otherRegions := c.otherRegions()
	if len(otherRegions) > 0 {
		c.where = " in " + key.Region
	}
	access := &admin.AccessChanges{Gains: []admin.AccessChange{}, Losses: []admin.AccessChange{}}
	c.omitted = &access.Omitted
	c.addGains(&access.Gains, before, after, " (no longer denied, if otherwise allowed)")
	c.addGains(&access.Losses, after, before, " (now denied)")
	if len(otherRegions) > 0 && len(access.Losses) > 0 {
		access.Notes = append(access.Notes, "The same key in "+strings.Join(otherRegions, ", ")+
			" has its own policy. To end someone's access, change it there too.")
	}
	out.Access = access
	return c.addMembers(r, proposed, changedForMembers(before, after), access)
}

// otherRegions returns the Regions of the other keys of a multi-Region set.
func (c comparison) otherRegions() (regions []string) {
	for _, related := range c.view.Related(c.key) {
		if related.Region != c.key.Region {
			regions = append(regions, related.Region)
		}
	}
	return sortedSet(regions)
}

// dropDeleted removes the unique IDs that a policy shows in place of deleted principals. An unknown ARN could
// be a mistyped restriction, so it is removed only from a share.
func dropDeleted(view *fsm.View, policy string) (deleted []string, rest string) {
	if _, err := iam.Parse(policy, iam.KeyPolicy); err != nil {
		return nil, ""
	}
	var texts []string
	for _, s := range policytext.Statements(policy) {
		_, isShare := shapeOf(s.Sid)
		gone := slices.DeleteFunc(slices.Clone(s.Sets[policytext.Principals]), func(name string) bool {
			droppable := iam.IsUniqueID(name) || (isShare && !s.Denies())
			return !droppable || service.KnownPrincipal(view, name)
		})
		texts = append(texts, s.Without(gone))
		deleted = append(deleted, gone...)
	}
	rest = policytext.Replace(policy, texts)
	if len(deleted) == 0 || rest == "" {
		return nil, ""
	}
	return sortedSet(deleted), rest
}

// maxChanges bounds the gains, and the losses, of one response.
const maxChanges = 200

type comparison struct {
	directory
	key     *fsm.Key
	actions []string
	// where names the key's Region, if other Regions have the same key.
	where string
	// omitted counts the changes beyond maxChanges.
	omitted *int
}

// An actionSet has a bit for each of a comparison's actions.
type actionSet uint64

// A rule is an effect under some conditions.
type rule struct {
	deny       bool
	conditions unique.Handle[string]
}

var (
	alwaysAllow = rule{false, unique.Make("")}
	alwaysDeny  = rule{true, unique.Make("")}
)

// rules says what a policy allows and denies, by the description of a principal.
type rules map[string]map[rule]actionSet

// read takes a policy in any form that compiles, and as it is shown, which can exceed the size limit.
func (c comparison) read(text, shown string) (rules, error) {
	compiled, err := iam.Parse(text, iam.KeyPolicy)
	if err != nil {
		return nil, err
	}
	all := rules{}
	for i, parsed := range policytext.Statements(shown) {
		var covered actionSet
		for _, action := range compiled.CoveredActions(i, c.key.ARN(), c.actions) {
			covered |= 1 << slices.Index(c.actions, action)
		}
		principals, conditions := c.scope(recognize(c.key, parsed))
		r := rule{parsed.Denies(), unique.Make(conditions)}
		for _, who := range principals {
			if all[who] == nil {
				all[who] = map[rule]actionSet{}
			}
			all[who][r] |= covered
		}
	}
	return all, nil
}

// scope describes the principals of a statement, and returns a text that identifies its conditions.
func (c comparison) scope(s statement) (principals []string, conditions string) {
	if s.isShare() && s.members {
		for _, id := range s.holders {
			if team, ok := c.holderOf(id); ok {
				principals = append(principals, team.String()+" (local members)")
			}
		}
		return principals, ""
	}
	var limits strings.Builder
	for _, element := range slices.Sorted(maps.Keys(s.Sets)) {
		switch name, _, _ := strings.Cut(element, " "); name {
		case "Principal":
			principals = append(principals, c.describeAll(s.Sets[element])...)
		case "NotPrincipal":
			principals = append(principals, anyone)
			fallthrough
		case "Condition":
			fmt.Fprintf(&limits, "%q%q", element, s.Sets[element])
		}
	}
	return principals, limits.String()
}

const (
	anyone      = "anyone, in any account"
	thisAccount = "this account, as its IAM policies allow"
)

// describeAll leaves out deleted principals.
func (c comparison) describeAll(principals []string) (names []string) {
	for _, principal := range principals {
		if service.KnownPrincipal(c.view, principal) {
			names = append(names, c.describePrincipal(principal))
		}
	}
	return names
}

func (c comparison) describePrincipal(principal string) string {
	account, _ := iam.GranteeARN(principal)
	identity := c.byARN(principal)
	switch {
	case principal == "*":
		return anyone
	case account == c.account:
		return thisAccount
	case account != "":
		return "account " + account
	case identity == nil:
		return principal
	}
	h := c.describe(identity)
	if h.Kind == admin.HolderTeam {
		return h.String() + " (single sign-on members)"
	}
	return h.String()
}

// add appends a change to a list, unless it is empty or the list has it.
func (c comparison) add(changes *[]admin.AccessChange, who string, set actionSet, mark string, conditional bool) {
	if set == 0 {
		return
	}
	change := admin.AccessChange{Who: who, What: c.describeSet(set) + c.where + mark, Conditional: conditional}
	switch {
	case slices.Contains(*changes, change):
	case len(*changes) == maxChanges:
		*c.omitted++
	default:
		*changes = append(*changes, change)
	}
}

// addGains lists what the second policy gives beyond the first. ofDeny marks what is only due to a Deny.
func (c comparison) addGains(changes *[]admin.AccessChange, before, after rules, ofDeny string) {
	add := func(who string, set actionSet, mark string, conditional bool) {
		c.add(changes, who, set&^after[who][alwaysDeny], mark, conditional)
	}
	for _, who := range sortedSet(slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))) {
		allowed, partlyAllowed := addedActions(before[who], after[who], alwaysAllow)
		freed, partlyFreed := addedActions(after[who], before[who], alwaysDeny)
		add(who, allowed, "", false)
		add(who, partlyAllowed&^allowed, "", true)
		add(who, freed&^allowed, ofDeny, false)
		add(who, partlyFreed&^freed&^allowed, ofDeny, true)
	}
}

// addedActions returns the actions for which only the second of a principal's rules have the effect of always: for
// all calls, and for at least some.
func addedActions(first, second map[rule]actionSet, always rule) (whole, partial actionSet) {
	whole = second[always]
	for r, set := range first {
		if r.deny == always.deny {
			whole &^= set
		}
	}
	for r, set := range second {
		if r.deny == always.deny {
			partial |= set &^ first[r] &^ first[always]
		}
	}
	return whole, partial
}

func (c comparison) describeSet(set actionSet) string {
	var actions []string
	for i, action := range c.actions {
		if set&(1<<i) != 0 {
			actions = append(actions, action)
		}
	}
	if len(actions) == len(c.actions) {
		return "everything"
	}
	return describeActions(c.key, actions)
}
