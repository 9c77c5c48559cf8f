package service

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// simulateAction reveals what the policies of a user or role allow.
const simulateAction = "iam:SimulatePrincipalPolicy"

// holderAccess says what the replay's caller may read of a user or role.
type holderAccess struct {
	tags bool
	// missing says why its policies are not evaluated. It is empty if they are.
	missing string
	// identity is set if its policies are evaluated.
	identity *fsm.Identity
}

// access returns what the caller may read of the user or role whose policies apply to a principal.
func (p *Replay) access(who *awstypes.Principal) holderAccess {
	id, arn, listTags := policyHolder(who), who.PolicyARN(), "iam:ListUserTags"
	switch {
	case id == "":
		return holderAccess{tags: true}
	case who.Type == awstypes.PrincipalFederated:
		arn = who.Session.IssuerARN
	case who.RoleID != "":
		listTags = "iam:ListRoleTags"
	}
	if a, ok := p.holders[id]; ok {
		return a
	}
	identity, exists := p.r.View.Identity(id)
	if exists {
		arn = identity.ARN() // it may have been renamed
	}
	a := holderAccess{missing: admin.MissingIdentityPolicies}
	switch reads := p.r.May(simulateAction, arn); {
	case reads && exists:
		a = holderAccess{tags: p.r.May(listTags, arn), identity: identity}
	case reads:
		a.missing = admin.MissingPrincipal
	}
	p.holders[id] = a
	return a
}

// hides reports whether a condition key describes something that the caller may not read.
func (p *Replay) hides(name string, holder holderAccess) bool {
	return !p.readsTags && strings.Contains(name, ":resourcetag/") || !p.readsAliases && name == "kms:resourcealiases" ||
		!p.describes && describesKey(name) || !holder.tags && strings.HasPrefix(name, "aws:principaltag/")
}

// checkNewPrincipals keeps a replay from showing which users and roles exist, and what their unique IDs
// are. A policy can add one only if the caller could store it, or may examine that principal.
func (p *Replay) checkNewPrincipals(current, text string) error {
	proposed, err := iam.ParseNew(text, iam.KeyPolicy)
	if err != nil {
		return err
	}
	denial := p.r.require(putKeyPolicy, p.key.ARN)
	if denial == nil {
		return nil
	}
	known := map[string]bool{}
	for _, m := range iam.PrincipalMentions(current) {
		known[ShowPrincipal(p.r.View, m.Name)] = true
	}
	for _, name := range proposed.Principals() {
		if account, _ := iam.GranteeARN(name); name == "*" || account != "" || known[name] {
			continue
		}
		if ownerOf(name) != p.key.Account || !p.r.May(simulateAction, name) {
			return denial
		}
		known[name] = true
	}
	return nil
}
