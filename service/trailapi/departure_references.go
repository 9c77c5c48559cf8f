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
func (x *examiner) keyReferences(key *scannedKey) (found []string) {
	if x.mayRead(key, key.policy) && x.mayBeNamedIn(key.PolicyHash) && len(x.policyEffects(key.PolicyHash)) > 0 {
		found = x.references(keyshare.WithoutShares(x.r.View, &key.Key))
	}
	if x.mayRead(key, key.grants) && key.block.HasGrants(key.at) && x.isInGrant(&key.Key) {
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
