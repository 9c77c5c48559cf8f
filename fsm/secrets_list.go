package fsm

import (
	"iter"
	"strings"
)

// SecretOrder is an order in which secrets can be listed. Secrets with equal dates are ordered by
// name.
type SecretOrder uint8

// The orders of ListSecrets.
const (
	SecretsByCreated SecretOrder = iota
	SecretsByName
	SecretsByChanged
	SecretsByAccessed
)

var secretIndexes = [...]uint8{secretsByCreated, secretsByName, secretsByChanged, secretsByAccessed}

func secretIndexEntries(rec record) []indexEntry {
	s := rec.(*Secret)
	owner := s.Account + "/" + s.Region
	out := []indexEntry{
		{index: secretsByName, owner: owner, key: s.Name},
		{index: secretsByCreated, owner: owner, key: datedName(s.Created, s.Name)},
		{index: secretsByChanged, owner: owner, key: datedName(s.Changed, s.Name)},
	}
	if s.DeletionDate != 0 {
		out = append(out, indexEntry{index: secretsByDeletion, key: s.dueKey(s.DeletionDate + deletionGrace)})
	}
	if s.Collect != 0 && s.DeletionDate == 0 {
		out = append(out, indexEntry{index: secretsByCollection, key: s.dueKey(s.Collect)})
	}
	if s.rotates() {
		out = append(out, s.rotationIndexEntry())
	}
	return out
}

func datedName(date int64, name string) string { return indexKey(uint64(date)) + name }

// SecretPosition returns a secret's position in an order. Positions compare as strings. A position
// in SecretsByName is the name.
func (v *View) SecretPosition(s *Secret, order SecretOrder) string {
	switch order {
	case SecretsByCreated:
		return datedName(s.Created, s.Name)
	case SecretsByChanged:
		return datedName(s.Changed, s.Name)
	case SecretsByAccessed:
		return datedName(v.SecretAccess(s).Day, s.Name)
	}
	return s.Name
}

// Secrets yields an account's secrets in a Region with their positions. It starts at the position
// from, or at the first secret if from is empty. Starting takes logarithmic time. It raises MaxIndex
// to the last change of any of these secrets, and adds nothing to the read set.
func (v *View) Secrets(account, region string, order SecretOrder, from string, descending bool) iter.Seq2[string, *Secret] {
	_, mod := v.root.owned(secretsByName, account, region)
	v.raiseMaxIndex(max(mod, v.root.restored))
	o, _ := v.root.owned(secretIndexes[order], account, region)
	return func(yield func(string, *Secret) bool) {
		visit := func(position string, rec record) bool {
			if access, ok := rec.(*SecretAccess); ok {
				rec = v.root.secretNamed(account, region, access.Name)
			}
			return yield(position, rec.(*Secret))
		}
		switch {
		case o == nil:
		case !descending:
			o.tree.Ascend(from, visit)
		case from == "":
			o.tree.Reverse(visit)
		default:
			o.tree.Descend(from, visit)
		}
	}
}

func (r *root) secretCount(account, region string) int {
	if o, _ := r.owned(secretsByName, account, region); o != nil {
		return o.tree.Len()
	}
	return 0
}

// excludedRegionWithSecrets returns a Region that has secrets but is not in regions, or "" for none.
func (t *txn) excludedRegionWithSecrets(regions Regions) (out string) {
	t.state.indexes[secretsByName].each(func(rec record) bool {
		_, region, _ := strings.Cut(rec.(*ordered).owner, "/") // account/Region
		if !regions.Has(region) && (out == "" || region < out) {
			out = region
		}
		return true
	})
	return out
}
