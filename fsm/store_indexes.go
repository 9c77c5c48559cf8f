package fsm

// The ordered indexes. They are derived from the tables. Snapshots do not have them, and
// Restore builds them again.
const (
	keysByOwner        = iota // account/Region → IDs of keys
	aliasesByOwner            // account/Region → aliases by name
	aliasesByKey              // account/Region/key ID → aliases by name
	onceByIndex               // "" → idempotency records by log index
	auditByIndex              // "" → pending audit records by log index
	nodesByID                 // "" → nodes
	keyringByTerm             // "" → terms of the keyring
	tokensByExpiry            // "" → join tokens by expiry and ID
	accessKeysByOwner         // account/type of principal/unique ID → access keys by ID
	materialsByKey            // key ID, or Region and key ID → materials by Seq
	deletionsByDate           // "" → keys by DeletionDate, Region and ID
	rotationsByDate           // "" → keys by the date of their next rotation, Region and ID
	expiriesByDate            // "" → keys by the date when their next material expires, Region and ID
	identitiesByName          // account/kind → identities by lowercase name
	membersByGroup            // group ID → users by lowercase name
	managedByName             // account → managed policies by lowercase name
	entitiesByPolicy          // policy ARN/account → the account's identities by kind and lowercase name
	entitiesByBoundary        // policy ARN/account → the account's identities with that permissions boundary
	accountsByID              // "" → accounts
	grantsByKey               // Region/key ID → grants by ID
	grantsByGrantee           // Region/key ID/grantee → grants by GranteeKey
	grantsByRetiring          // Region/retiring principal → grants by RetiringKey
	grantsByName              // Region/key ID → grants with a name by fingerprint
	servicesByName            // account → roles of services by service name and ID
	relatedByID               // ID of a multi-Region key → the keys of its set by Region
	managedKeys               // account → AWS managed keys by Region and ID
	openIDByOwner             // account → OpenID Connect providers by URL
	samlByOwner               // account → SAML providers by name
	profilesByName            // account → instance profiles by lowercase name
	profilesByRole            // role ID → instance profiles by lowercase name
	accountsByAlias           // alias → the account that has it
	keyStoresByName           // account → key stores by name

	customStoresByOwner // account/Region → custom key stores by ID
	keysByStore         // account/Region/ID of a custom key store → IDs of the external keys in use
	noticesInOrder      // "" → notices of restores by log index and number

	parametersByPath   // account/Region → parameters by path; the weight counts advanced ones
	parametersByParent // account/Region → parameters by parentKey
	parametersByDue    // "" → parameters by the time of their next policy, account, Region and path

	secretsByName       // account/Region → secrets by name
	secretsByCreated    // account/Region → secrets by creation date and name
	secretsByChanged    // account/Region → secrets by the date of their last change and name
	secretsByAccessed   // account/Region → access dates of secrets by day and name
	secretsByDeletion   // "" → secrets by the date of their destruction and ID
	secretsByCollection // "" → secrets by Collect and ID
	secretsByRotation   // account → secrets by RotationDue and ID; the weight counts failing ones
	versionsBySecret    // account/Region/name → versions by Seq

	linksByExpiry // "" → console links by expiry and hash
	linksByOwner  // owner → console links by expiry and hash

	kmipClientsByName   // account → KMIP clients by name
	kmipClientsByKey    // fingerprint of a public key → its KMIP client by the certificate's position
	kmipClientsByExpiry // "" → KMIP clients by FirstExpiry, account and name
	kmipObjectsInOrder  // account → KMIP objects by group, Region and creation
	kmipObjectsByName   // account → KMIP objects by group, name, Region and creation
	kmipDestroyedByDate // account → destroyed KMIP objects by their last change

	marksInOrder  // "" → marks of the history by log index
	blocksByOwner // account → blocks of subjects by ID

	retirementsByOwner // account → retirements by key ID and material
	onceByCall         // hash of a setter call → idempotency records by log index
	unfinishedKeys     // account/Region → IDs of keys by unfinishedKey
	indexCount
)

// indexEntry describes a record's entry in an ordered index.
type indexEntry struct {
	index      uint8
	owner, key string
	// weight is the amount that the record adds to its owner's count: 1 if it counts toward a
	// quota.
	weight int
	// keyOnly is set if the index stores only keys and no records. A change that keeps a record's
	// key then changes neither the index nor the log index that lists depend on.
	keyOnly bool
}

func (p indexEntry) same(q indexEntry) bool {
	return p.index == q.index && p.owner == q.owner && p.key == q.key
}

// ordered holds one owner's records, sorted by key. It is stored in a table under its owner, and
// uses the same copy-on-write epochs as the tables.
type ordered struct {
	Versioned
	epoch  uint64
	owner  string
	weight int
	tree   tree
}

func (o *ordered) appendID(dst []byte) []byte { return append(dst, o.owner...) }

func (o *ordered) mutable(epoch, index uint64, owner string) *ordered {
	if o == nil {
		o = &ordered{epoch: epoch, owner: owner, tree: newTree()}
	} else if o.epoch != epoch {
		o = &ordered{epoch: epoch, owner: owner, weight: o.weight, tree: o.tree.Copy()}
	}
	o.setModIndex(index)
	return o
}

// An element is a record of an ordered index, with its key there.
type element struct {
	id  string
	rec record
}

// A singleton is the only record of its owner. In indexes where that is common, it is stored
// instead of the owner's tree, which would take more memory than the record itself.
type singleton interface {
	record // its ID is the owner
	// entry returns the record's key in the index, the record and its weight.
	entry() (key string, rec record, weight int)
}

// These are single pointers, which an interface holds without an allocation.
type (
	singletonMaterial struct{ *packedMaterial }
	singletonAlias    struct{ *Alias }
	singletonAttempt  struct{ *IdempotencyRecord }
)

// asSingleton wraps a record as a singleton, or returns nil if the index does not use singletons.
func asSingleton(index uint8, rec record) singleton {
	switch rec := rec.(type) {
	case *packedMaterial:
		return singletonMaterial{rec} // materials are in one index only
	case *Alias:
		if index == aliasesByKey {
			return singletonAlias{rec}
		}
	case *IdempotencyRecord:
		if index == onceByCall {
			return singletonAttempt{rec}
		}
	}
	return nil
}

// isSingletonAt reports whether rec is a singleton with the given index key.
func isSingletonAt(rec record, key string) bool {
	single, ok := rec.(singleton)
	if !ok {
		return false
	}
	own, _, _ := single.entry()
	return own == key
}

func (m singletonMaterial) appendID(dst []byte) []byte { return m.key.appendTo(dst) }
func (m singletonMaterial) entry() (string, record, int) {
	return indexKey(uint64(m.seq)), m.packedMaterial, 0
}

func (a singletonAlias) appendID(dst []byte) []byte {
	return appendJoined(dst, a.Account, a.Region, a.KeyID)
}
func (a singletonAlias) entry() (string, record, int) { return a.Name, a.Alias, 1 }

func (a singletonAttempt) appendID(dst []byte) []byte { return append(dst, a.Key[:CallHashSize]...) }
func (a singletonAttempt) entry() (string, record, int) {
	return indexKey(a.Index), a.IdempotencyRecord, 0
}

// orderedOf converts the record that an index stores for an owner to a tree. It returns nil if rec
// is nil.
func orderedOf(rec record) *ordered {
	single, ok := rec.(singleton)
	if !ok {
		o, _ := rec.(*ordered)
		return o
	}
	key, member, weight := single.entry()
	o := &ordered{owner: string(single.appendID(nil)), weight: weight, tree: newTree()}
	o.setModIndex(single.mod())
	o.tree.Set(key, member)
	return o
}

// page returns up to limit entries whose keys sort after the key after, and whether more follow.
// Entries of a key-only index have no record.
func (o *ordered) page(after string, limit int) (out []element, more bool) {
	if o == nil || limit < 0 {
		return nil, false
	}
	out = make([]element, 0, min(limit, o.tree.Len()))
	o.tree.Ascend(after, func(key string, rec record) bool {
		if key == after {
			return true
		}
		more = len(out) == limit
		if !more {
			out = append(out, element{key, unpacked(rec)})
		}
		return !more
	})
	return out, more
}
