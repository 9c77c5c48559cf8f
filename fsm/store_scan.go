package fsm

import "iter"

// Scannable lists the records that Scan can read.
type Scannable interface {
	*Key | *Grant | *Identity | *ManagedPolicy | *XKSProxyStore | *OpenIDProvider | *KMIPClient | *Secret | *Parameter
}

// Scan yields the records of one type, of all accounts and Regions, with their IDs. It starts at
// the ID from, whether or not that record still exists, or at the first record if from is empty.
// The order looks random, but is the same on all nodes and in backups, so a scan can continue in a
// later state. Starting takes constant time.
//
// Scan raises MaxIndex to the last change of any record, so the caller may read related records
// from other views of the same state. It adds nothing to the read set.
func Scan[R Scannable](v *View, from string) iter.Seq2[string, R] {
	r := v.root
	v.dependOnAll()
	var start slot
	if from != "" {
		start = slotOf(r.seeded(nil, from))
	}
	t, first := r.tables[tableOf[R]()], int(start.group)*fanout+int(start.leaf)
	return func(yield func(string, R) bool) {
		for n := first; n < fanout*fanout; n++ {
			for _, rec := range t.leafAt(n).records() {
				id := string(rec.appendID(nil))
				if n == first && id < from {
					continue
				}
				if !yield(id, unpacked(rec).(R)) {
					return
				}
			}
		}
	}
}

func tableOf[R Scannable]() uint8 {
	switch any(R(nil)).(type) {
	case *Key:
		return tableKeys
	case *KMIPClient:
		return tableKMIPClients
	case *Grant:
		return tableGrants
	case *Identity:
		return tableIdentities
	case *ManagedPolicy:
		return tableManagedPolicies
	case *Secret:
		return tableSecrets
	case *Parameter:
		return tableParameters
	case *XKSProxyStore:
		return tableKeyStores
	}
	return tableOpenIDProviders
}

// leafAt returns the nth leaf in the order of slots; nil means an empty leaf.
func (t *table) leafAt(n int) *leaf {
	return t.at(slot{group: uint8(n / fanout), leaf: uint8(n % fanout)})
}
