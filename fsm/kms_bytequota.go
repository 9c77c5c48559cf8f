package fsm

import (
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionMeteredKeys is the first cluster version in which keys' descriptions and aliases count toward the byte quotas.
const VersionMeteredKeys uint32 = 15

// This much of each key does not count, so that a full quota stops no ordinary key.
const (
	freeDescription = 256 // bytes
	freeAliases     = 3
)

// aliasSize is what each further alias counts. It is the same for all, because a key's aliases have no order.
const aliasSize = maxAliasName + recordOverhead

// aliasBytes returns what a key with so many aliases adds to its account's usage.
func aliasBytes(aliases int) int64 { return int64(max(aliases-freeAliases, 0)) * aliasSize }

// descriptionBytes returns what a key, packed or not, adds to its account's usage. It returns 0 for other records.
func descriptionBytes(rec record) (account string, n int64) {
	var description string
	switch k := rec.(type) {
	case *Key:
		account, description = k.Account, k.Description
	case *packedKey:
		if k.extra != nil {
			account, description = k.kind.account, k.extra.description
		}
	}
	return account, int64(max(len(description)-freeDescription, 0))
}

// metersKeys reports whether descriptions and aliases count. Their sums exist in every cluster version, so that
// they do not depend on when a node has loaded its state.
func (r *root) metersKeys() bool {
	c, ok := r.get(tableMeta, "cluster").(*Cluster)
	return ok && c.ClusterVersion >= VersionMeteredKeys
}

// checkDescription is checkStoredBytes for a command that has written k with a description from its caller.
// Apart from CreateAlias, no other command on keys checks the byte quotas, so a stored key never depends on them.
func (t *txn) checkDescription(k *Key) *awstypes.Error {
	if len(k.Description) <= freeDescription || !t.state.metersKeys() {
		return nil
	}
	refusal := t.checkStoredBytes()
	if refusal != nil {
		refusal.Message += " A key's description counts like them, beyond its first " + strconv.Itoa(freeDescription) + " bytes."
	}
	return refusal
}

// checkAliasBytes refuses a new alias for k if it would exceed a byte quota. Moving an alias is never refused,
// because that is how users replace a key.
func (t *txn) checkAliasBytes(k *Key) *awstypes.Error {
	if t.state.aliasCount(k) < freeAliases || !t.state.metersKeys() {
		return nil
	}
	refusal := t.checkGrowth([]accountGrowth{{k.Account, aliasSize}})
	if refusal != nil {
		refusal.Message += " A key's aliases count like them, beyond its first " + strconv.Itoa(freeAliases) + "."
	}
	return refusal
}
