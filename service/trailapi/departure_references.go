package trailapi

import (
	"math"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service/adminapi/keyshare"
	"github.com/kmsd/kmsd/wire/admin"
)

const hiddenReferences = "You may not list or read some of the account's keys, secrets, parameters or roles."

// keyReferences returns how a key names the identity, other than in a share. It needs the permissions of keyEffects.
func (x *examiner) keyReferences(key *fsm.Key) (found []string) {
	explains := x.explains(key)
	mayRead := func(action string) bool { return x.visible(explains || x.r.May(action, key.ARN())) }
	if mayRead("kms:GetKeyPolicy") && len(x.policyEffects(key.PolicyHash)) > 0 { // that is cached, so most keys need no parsing
		found = x.references(keyshare.WithoutShares(x.r.View, key))
	}
	if mayRead("kms:ListGrants") && x.isInGrant(key) {
		found = append(found, admin.NamedInGrant)
	}
	return found
}

// isInGrant reads all of a key's grants, because the index by grantee does not find the sessions of a role.
func (x *examiner) isInGrant(key *fsm.Key) bool {
	grants, _ := x.r.View.ListGrants(key.Region, key.ID, "", math.MaxInt32)
	return slices.ContainsFunc(grants, func(g *fsm.Grant) bool { return x.leaves(g.Grantee) || x.leaves(g.Retiring) })
}

// references returns admin.NamedInPolicy if any element of a statement names the identity.
func (x *examiner) references(statements []policytext.Statement) []string {
	for _, s := range statements {
		for element, values := range s.Sets {
			if slices.ContainsFunc(values, x.isPerson(element)) {
				return []string{admin.NamedInPolicy}
			}
		}
	}
	return nil
}
