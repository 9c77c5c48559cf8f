package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// MaxRegions limits the number of Regions in the setting.
const MaxRegions = 100

// Regions is a set of Regions: their names, sorted and separated by spaces. The empty string
// matches every well-formed name.
type Regions string

// NewRegions returns the set of the given names, which may be unsorted and contain duplicates.
func NewRegions(names []string) Regions {
	return Regions(strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), " "))
}

// Names lists the Regions. An empty list means every well-formed name.
func (r Regions) Names() []string { return strings.Fields(string(r)) }

// Has reports whether the set contains a Region. The name must be well-formed.
func (r Regions) Has(region string) bool {
	if r == "" {
		return true
	}
	for name := range strings.SplitSeq(string(r), " ") {
		if name == region {
			return true
		}
	}
	return false
}

func (r Regions) check() error {
	names := r.Names()
	switch {
	case len(names) > MaxRegions:
		return errors.New("too many Regions")
	case NewRegions(names) != r:
		return errors.New("Regions that are not sorted")
	case slices.ContainsFunc(names, func(name string) bool { return !awstypes.ValidRegion(name) }):
		return errors.New("a malformed Region")
	}
	return nil
}

// Serves reports whether KMS is served in a Region. The name must be well-formed.
func (v *View) Serves(region string) bool {
	return v.root.settings == nil || v.root.settings.Regions.Has(region)
}

// KeyRegions returns the Regions in which there are keys, in order.
// Apply never reads it, so it may change without a cluster version.
func (v *View) KeyRegions() (found []string) {
	v.root.indexes[keysByOwner].each(func(rec record) bool {
		_, region, _ := strings.Cut(rec.(*ordered).owner, "/") // account/Region
		if i, there := slices.BinarySearch(found, region); !there {
			found = slices.Insert(found, i, region)
		}
		return true
	})
	return found
}

// HasCustomerKeys reports whether an account has customer managed keys in a Region.
// Apply never reads it, so it may change without a cluster version.
func (v *View) HasCustomerKeys(account, region string) bool {
	keys, _ := v.root.owned(keysByOwner, account, region)
	return keys != nil && keys.weight > 0
}

// AccountRegions returns the Regions in which an account has customer managed keys, custom key stores or
// service settings. It visits the Regions of all accounts.
// Apply never reads it, so it may change without a cluster version.
func (v *View) AccountRegions(account string) []string {
	var found []string
	for _, index := range []uint8{keysByOwner, customStoresByOwner} {
		for rec := range v.root.indexes[index].each {
			records := rec.(*ordered)
			owner, region, _ := strings.Cut(records.owner, "/")
			onlyManagedKeys := index == keysByOwner && records.weight == 0
			if owner == account && !onlyManagedKeys {
				found = append(found, region)
			}
		}
	}
	for rec := range v.root.tables[tableParameterSettings].each {
		if setting := rec.(*ParameterSetting); setting.Account == account {
			found = append(found, setting.Region)
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// ManagedKeys counts the AWS managed keys of an account in all Regions.
// Apply never reads it, so it may change without a cluster version.
func (v *View) ManagedKeys(account string) int {
	if o, _ := v.root.owned(managedKeys, account); o != nil {
		return o.tree.Len()
	}
	return 0
}

// excludedRegionWithKeys returns a Region that has keys but is not in regions, or "" for none. AWS
// managed keys count only after their first use. Any caller with kms:DescribeKey can create one in
// any Region, and nobody can delete it, so unused ones must not block the setting.
func (t *txn) excludedRegionWithKeys(regions Regions) string {
	var out string
	t.state.indexes[keysByOwner].each(func(rec record) bool {
		keys := rec.(*ordered)
		_, region, _ := strings.Cut(keys.owner, "/") // account/Region
		if !regions.Has(region) && (out == "" || region < out) && t.hasKeysInUse(region, keys) {
			out = region
		}
		return true
	})
	return out
}

// hasKeysInUse reports whether any of an account's keys in a Region is customer managed or has been
// used.
func (t *txn) hasKeysInUse(region string, keys *ordered) (found bool) {
	if keys.weight > 0 {
		return true
	}
	keys.tree.Scan(func(id string, _ record) bool {
		found = t.state.get(tableUsage, region, id) != nil
		return !found
	})
	return found
}
