package fsm

import (
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionMeteredDescriptions is the first cluster version in which keys' descriptions count toward the byte quotas.
const VersionMeteredDescriptions uint32 = 15

// freeDescription is how many bytes of a description do not count, so that a full quota stops no ordinary key.
const freeDescription = 256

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

// metersDescriptions reports whether descriptions count. Their sums exist in every cluster version, so that
// they do not depend on when a node has loaded its state.
func (r *root) metersDescriptions() bool {
	c, ok := r.get(tableMeta, "cluster").(*Cluster)
	return ok && c.ClusterVersion >= VersionMeteredDescriptions
}

// checkDescription is checkStoredBytes for a command that has written k with a description from its caller.
// No other command on keys checks the byte quotas, so a stored key never depends on them.
func (t *txn) checkDescription(k *Key) *awstypes.Error {
	if len(k.Description) <= freeDescription || !t.state.metersDescriptions() {
		return nil
	}
	refusal := t.checkStoredBytes()
	if refusal != nil {
		refusal.Message += " A key's description counts like them, beyond its first " + strconv.Itoa(freeDescription) + " bytes."
	}
	return refusal
}
