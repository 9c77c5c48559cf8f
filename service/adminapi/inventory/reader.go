package inventory

import (
	"cmp"
	"iter"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// A source is a KMS operation that returns some of a key's facts.
type source int

const (
	listAliases source = iota
	describeKey
	getKeyLastUsage
	getKeyRotationStatus
	listResourceTags
	listKeyRotations
	sourceCount
)

var operations = [sourceCount]string{
	"ListAliases", "DescribeKey", "GetKeyLastUsage", "GetKeyRotationStatus", "ListResourceTags", "ListKeyRotations",
}

func (s source) action() string { return "kms:" + operations[s] }

// A reader reads the facts of one key after another. It is the package's only access to them, and
// each getter reports false without reading its fact if the caller may not read it.
type reader struct {
	r           *service.Request
	permissions [sourceCount]*service.OperationPermission
	mayAliases  bool
	meter
	// err is the first error of a decision. Such a decision counts as a denial.
	err error

	// These belong to the current key.
	id               string
	block            *fsm.KeyBlock
	at               int // the position in block
	key              fsm.Key
	allowed, denied  [sourceCount]bool
	names            []string
	hasKey, hasNames bool
}

func newReader(r *service.Request) *reader {
	k := &reader{r: r, block: r.View.KeyBlock(r.Principal.Account, r.Region)}
	for s, operation := range operations {
		k.permissions[s] = r.Permission("kms", operation)
	}
	k.mayAliases, k.err = k.permissions[listAliases].InRegion(r.Region)
	return k
}

// blockSize is small enough for the keys' records to stay in the CPU's cache.
const blockSize = 128

// idsAfter yields the IDs of the caller's keys that follow after, in ascending blocks.
func (k *reader) idsAfter(after string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for {
			ids, more := k.r.View.ListKeys(k.r.Principal.Account, k.r.Region, after, blockSize)
			if !yield(ids) || !more {
				return
			}
			after = ids[len(ids)-1]
		}
	}
}

// visit makes each of some keys of the caller's account the current one, and yields its position.
func (k *reader) visit(ids []string) iter.Seq[int] {
	return func(yield func(int) bool) {
		k.block.Reset(ids)
		for k.at, k.id = range ids {
			k.r.View.ForgetReads()
			k.hasKey, k.hasNames = false, false
			k.allowed, k.denied = [sourceCount]bool{}, [sourceCount]bool{}
			k.work += workID
			if !yield(k.at) {
				return
			}
		}
	}
}

// may reports whether the caller may call an operation on the current key.
func (k *reader) may(s source) bool {
	if !k.allowed[s] && !k.denied[s] {
		k.allowed[s] = k.decide(s)
		k.denied[s] = !k.allowed[s]
	}
	return k.allowed[s]
}

func (k *reader) decide(s source) bool {
	if s == listAliases {
		return k.mayAliases
	}
	if !k.hasKey {
		k.block.Key(k.at, &k.key)
		k.hasKey = true
		k.work += workLookup
	}
	permission := k.permissions[s]
	allowed, err := permission.OnKey(&k.key, k.block, k.at)
	k.err = cmp.Or(k.err, err)
	k.countDecision(k.r.View, k.key.PolicyHash, permission.Effort.Steps)
	return allowed && err == nil
}

// aliases returns names that are valid until the next key.
func (k *reader) aliases() (names []string, ok bool) {
	if !k.may(listAliases) {
		return nil, false
	}
	if !k.hasNames {
		k.names = k.block.AppendAliasNames(k.names[:0], k.at)
		k.hasNames = true
		k.work += workLookup + len(k.names)*workItem
	}
	return k.names, true
}

// metadata holds the facts that DescribeKey returns. Times are in milliseconds since 1970, and 0 if
// there is none.
type metadata struct {
	description                         string
	state, spec, usage, origin, manager string
	multiRegion                         bool
	created, deletion, validTo          int64
}

func (k *reader) metadata() (m metadata, ok bool) {
	if !k.may(describeKey) {
		return m, false
	}
	key := &k.key
	k.work += len(key.Description) / textBytesPerWork
	return metadata{
		description: key.Description, state: string(k.r.View.StateOf(key)), spec: string(key.Spec), usage: string(key.Usage),
		origin: string(key.Origin), manager: string(key.Manager), multiRegion: key.MultiRegion,
		created: key.Created, deletion: key.DeletionDate, validTo: key.ValidTo,
	}, true
}

// lastUse returns a time of 0 for a key that was never used.
func (k *reader) lastUse() (time int64, operation string, ok bool) {
	if !k.may(getKeyLastUsage) {
		return 0, "", false
	}
	k.work += workLookup
	if u := k.r.LatestUsage(&k.key, k.block.Usage(k.at)); u != nil {
		return u.Time, u.Operation, true
	}
	return 0, "", true
}

// nextRotation returns 0 if GetKeyRotationStatus would show no automatic rotation.
func (k *reader) nextRotation() (time int64, ok bool) {
	if !k.may(getKeyRotationStatus) {
		return 0, false
	}
	if k.key.State == awstypes.PendingDeletion {
		return 0, true
	}
	return k.r.View.Primary(&k.key).NextRotation, true
}

// lastRotation returns 0 for a key that has its first material.
func (k *reader) lastRotation() (time int64, ok bool) {
	if !k.may(listKeyRotations) {
		return 0, false
	}
	k.work += 2 * workLookup
	return k.block.Rotated(k.at), true
}

func (k *reader) tags() (tags []fsm.Tag, ok bool) {
	if !k.may(listResourceTags) {
		return nil, false
	}
	tags = k.block.Tags(k.at)
	k.work += workLookup + len(tags)*workItem
	return tags, true
}
