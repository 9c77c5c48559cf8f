package fsm

import (
	"cmp"
	"slices"
	"strings"
)

// An Owner is an account in a Region.
type Owner struct{ Account, Region string }

// ValueOwners returns the accounts and Regions that have secrets or parameters, in order.
// Apply never reads it, so it may change without a cluster version.
func (v *View) ValueOwners() (owners []Owner) {
	for _, index := range []uint8{secretsByName, parametersByPath} {
		v.root.indexes[index].each(func(rec record) bool {
			account, region, _ := strings.Cut(rec.(*ordered).owner, "/")
			owners = append(owners, Owner{account, region})
			return true
		})
	}
	slices.SortFunc(owners, func(a, b Owner) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Region, b.Region))
	})
	return slices.Compact(owners)
}

// AdvancedParameters counts the parameters of the advanced tier.
// Apply never reads it, so it may change without a cluster version.
func (v *View) AdvancedParameters(owner Owner) int {
	if o, _ := v.root.owned(parametersByPath, owner.Account, owner.Region); o != nil {
		return o.weight
	}
	return 0
}
