package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The calls of a search.CallGroup have the same user or role, Region, operation and error code. One
// record's verdict holds for all of them, unless it depends on something in which they can differ.

// groupConstants are the condition keys, beside tags and the key's description, that have the same
// value in all replayed calls of a group.
var groupConstants = []string{
	"aws:principalarn", "aws:principalaccount", "aws:principaltype", "aws:principalisawsservice", "aws:username", groupIDsKey,
	"aws:requestedregion", "aws:resourceaccount", "kms:calleraccount", "kms:viaservice", "kms:resourcealiases",
}

// isConstantInGroup reports whether a condition key cannot differ within a group. Tags come from the
// current state, and those of a session are unknown in every call.
func isConstantInGroup(c *conditions, name string) bool {
	isTag := strings.HasPrefix(name, "aws:resourcetag/") || strings.HasPrefix(name, "aws:principaltag/")
	isListed := isTag || describesKey(name) || slices.Contains(groupConstants, name)
	return isListed && c.fromParams(name) == nil
}

// sessionMatters reports whether the caller's session name can affect the verdict.
func (c *comparison) sessionMatters() bool {
	p := &c.base.call.Principal
	if p.Type == awstypes.PrincipalFederated { // a change names the federated user
		return true
	}
	isOwnSession := func(name string) bool { return strings.HasPrefix(name, p.RoleID+":") }
	return slices.ContainsFunc(c.current.Principals(), isOwnSession) || slices.ContainsFunc(c.proposed.Principals(), isOwnSession)
}

// grantsMatter reports whether a grant may allow only some calls of the group.
func (c *comparison) grantsMatter() bool {
	return c.base.action.name == "kms:CreateGrant" || c.hasSelectiveGrant()
}

// findSelectiveGrant reports whether the key has a grant with constraints, or to a session.
func (p *Replay) findSelectiveGrant() bool {
	const pageSize = 1000
	for after := ""; ; {
		grants, more := p.r.View.ListGrants(p.key.Region, p.key.ID, after, pageSize)
		if slices.ContainsFunc(grants, isSelective) {
			return true
		}
		if !more {
			return false
		}
		after = grants[len(grants)-1].ID
	}
}

func isSelective(g *fsm.Grant) bool {
	toSession := iam.IsUniqueID(g.Grantee) && strings.Contains(g.Grantee, ":")
	return toSession || g.Constraint != fsm.ContextUnconstrained || g.SourceARN != ""
}
