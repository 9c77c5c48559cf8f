package fsm

// These getters serve calls that read very many keys from one View.

// ForgetReads empties the read set, which would otherwise make each read slower than the last.
// MaxIndex does not change. No command may be decided from the View afterward.
func (v *View) ForgetReads() { v.reads = v.reads[:0] }

// CountKeys returns the number of keys that ListKeys lists.
func (v *View) CountKeys(account, region string) int {
	o, mod := v.root.owned(keysByOwner, account, region)
	v.raiseMaxIndex(mod)
	if o == nil {
		return 0
	}
	return o.tree.Len()
}

// AppendAliasNames appends the names of a key's aliases, in ascending order.
func (v *View) AppendAliasNames(names []string, account, region, keyID string) []string {
	var buf idBuffer
	rec, mod, _ := v.root.find(v.root.indexes[aliasesByKey], v.root.seeded(buf[:0], account, region, keyID))
	v.raiseMaxIndex(max(mod, v.root.floor))
	switch rec := rec.(type) {
	case singletonAlias:
		return append(names, rec.Name)
	case *ordered:
		return append(names, rec.tree.Keys()...)
	}
	return names
}
