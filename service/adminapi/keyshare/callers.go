package keyshare

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
)

// A caller is a principal through which a holder could use a key.
type caller struct {
	holder holder
	name   string        // as in a stored policy
	member *fsm.Identity // set for a team's local member
	// position orders the callers. It is a hash, so that a marker does not name a member.
	position string
}

// isNamedApart reports whether the caller is a session, or a principal of another account, that is checked only
// because the key names it.
func (c caller) isNamedApart() bool { return c.member == nil && c.name != c.holder.principal }

// callers returns the callers of some holders in the order of their positions.
func (p *policy) callers(holders []holder, grants []*fsm.Grant) (all []caller) {
	named := p.namedByOwner(grants)
	add := func(h holder, name string, member *fsm.Identity) {
		sum := sha256.Sum256([]byte(h.principal + h.group + " " + name))
		all = append(all, caller{h, name, member, fmt.Sprintf("%s/%x", p.key.Region, sum[:12])})
	}
	for _, h := range holders {
		if h.principal != "" {
			for _, name := range sortedSet(slices.Concat(named[h.principal], p.sessionsInConditions(h.principal), []string{h.principal})) {
				add(h, name, nil)
			}
		}
		members, _ := p.view.GroupMembers(h.group, "", math.MaxInt32)
		for _, member := range members {
			add(h, member.ID, member)
		}
	}
	slices.SortFunc(all, func(a, b caller) int { return cmp.Compare(a.position, b.position) })
	return all
}

// maxSessionPattern has room for a wildcard after each character of the longest session name.
const maxSessionPattern = 129

// sessionsInConditions returns the sessions of a role that conditions on aws:userid name, as in "*:ann". A
// pattern stands for the sessions that match it.
func (p *policy) sessionsInConditions(role string) (names []string) {
	if !strings.HasPrefix(role, "AROA") {
		return nil
	}
	for _, pattern := range p.valuesOf(" aws:userid") {
		owner, session, hasOwner := strings.Cut(pattern, ":")
		if !hasOwner && strings.HasPrefix(pattern, "*") {
			owner = "*"
			session = pattern
		}
		matches, _ := path.Match(owner, role)
		if matches && session != "" && session != "*" && len(session) <= maxSessionPattern {
			names = append(names, role+":"+session)
		}
	}
	return names
}

// valuesOf returns the values of the elements whose names end in a suffix, in all statements.
func (p *policy) valuesOf(suffix string) (all []string) {
	for _, s := range p.statements {
		for element, values := range s.Sets {
			if strings.HasSuffix(element, suffix) {
				all = append(all, values...)
			}
		}
	}
	return all
}

// namedByOwner returns the sessions that the policy and the grants name by their roles, and the principals of
// other accounts by those accounts.
func (p *policy) namedByOwner(grants []*fsm.Grant) map[string][]string {
	names := map[string]bool{}
	for _, name := range p.valuesOf(policytext.Principals) {
		names[name] = true
	}
	for _, g := range grants {
		names[granteeOf(g)] = true
	}
	byOwner := map[string][]string{}
	for name := range names {
		owner := p.ownerOf(name)
		byOwner[owner] = append(byOwner[owner], name)
		p.view.ForgetReads()
	}
	return byOwner
}

func (p *policy) ownerOf(name string) string {
	arn, _ := awstypes.ParseARN(service.ShowPrincipal(p.view, name))
	if arn.Account != p.account {
		return awstypes.RootARN(arn.Account)
	}
	role, _, _ := strings.Cut(name, ":")
	if !iam.IsUniqueID(role) {
		return ""
	}
	return role
}

// granteeOf names a grant's principal as a stored policy would.
func granteeOf(g *fsm.Grant) string {
	if awstypes.ValidAccount(g.Grantee) {
		return awstypes.RootARN(g.Grantee)
	}
	return g.Grantee
}
