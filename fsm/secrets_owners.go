package fsm

import (
	"cmp"
	"slices"
	"strings"
)

// An Owner is an account in a Region.
type Owner struct{ Account, Region string }

// ValueOwners returns the accounts and Regions that have secrets or parameters, in order. No command
// depends on it.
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

// AdvancedParameters counts the parameters of the advanced tier. No command depends on it.
func (v *View) AdvancedParameters(owner Owner) int {
	if o, _ := v.root.owned(parametersByPath, owner.Account, owner.Region); o != nil {
		return o.weight
	}
	return 0
}
