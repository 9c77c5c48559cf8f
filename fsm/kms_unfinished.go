package fsm

import (
	"crypto/sha256"
	"strings"
)

// unfinishedKey is a key's position in unfinishedKeys. It has a hash, because a description can be long.
func unfinishedKey(alias, keyID string) string {
	hash := sha256.Sum256([]byte(alias))
	return string(hash[:16]) + keyID
}

// UnfinishedKeys returns the IDs of an account's keys in a Region whose description is awstypes.UnfinishedPrefix and an
// alias, in ascending order.
func (v *View) UnfinishedKeys(account, region, alias string) (ids []string) {
	o, mod := v.root.owned(unfinishedKeys, account, region)
	v.raiseMaxIndex(mod)
	if o == nil {
		return nil
	}
	start := unfinishedKey(alias, "")
	o.tree.Ascend(start, func(position string, _ record) bool {
		id, matches := strings.CutPrefix(position, start)
		if matches {
			ids = append(ids, id)
		}
		return matches
	})
	return ids
}
