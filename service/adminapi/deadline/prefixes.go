package deadline

import (
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// urgentPerPrefix is the number of deletions that a prefix names. It covers those of which the cluster's status warns.
const urgentPerPrefix = 10

type prefixOfKind struct{ kind, prefix string }

// setAside reports whether a deadline is a deletion under a prefix, and if so keeps it for AddPrefixes.
func (f *Finder) setAside(d admin.Deadline) bool {
	isDeletion := d.Kind == admin.DeadlineKeyDeletion || d.Kind == admin.DeadlineSecretDeletion
	if !isDeletion || f.PrefixOf == nil {
		return false
	}
	under := prefixOfKind{d.Kind, f.PrefixOf(d.Name)}
	if under.prefix == "" {
		return false
	}
	if f.byPrefix == nil {
		f.byPrefix = map[prefixOfKind]Group{}
	}
	group := f.byPrefix[under]
	group.add(d, time.Time{}, urgentPerPrefix)
	f.byPrefix[under] = group
	return true
}

// AddPrefixes adds the most urgent deletion under each prefix to Found, with a summary if there are several.
// The erased keys of many customers then take one place in the list, and cannot hide an accident elsewhere.
func (f *Finder) AddPrefixes() {
	for under, group := range f.byPrefix {
		first := group.Urgent[0]
		if group.Count > 1 {
			first.Group = &admin.DeletionGroup{Prefix: under.prefix, Count: group.Count, FirstDue: group.FirstDue}
			for _, d := range group.Urgent {
				first.Group.Urgent = append(first.Group.Urgent, d.ARN)
			}
		}
		f.addFound(first, time.Time{}, group.Count)
	}
	f.byPrefix = nil
}
