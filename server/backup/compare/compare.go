// Package compare finds what a copy of a cluster's state, the source, holds that the live state lacks:
// keys and values, and revocations and other changes. "Here" is the live state, and "there" the source.
//
// Trust: it only reads. Whoever controls the source can make it list anything, so the commands that it
// suggests are quoted for a shell, and are never run.
package compare

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Verdict says why the live state differs from the source.
type Verdict string

// The values of Verdict.
const (
	// Missing is for a key or value that the live state never had.
	Missing Verdict = "missing"
	// Destroyed is for a key or value that the live state had, and has destroyed.
	Destroyed Verdict = "destroyed"
	// Revocation is for a change in the source that may have taken access away, and Change for any other.
	Revocation Verdict = "revocation"
	Change     Verdict = "change"
	// Undecided is for a difference that may have been intended here.
	Undecided Verdict = "undecided"
)

// An Item is one finding of a comparison. It contains no secret.
type Item struct {
	Verdict Verdict `json:"verdict"`
	// Kind, Name, Of, Account and Region are as in fsm.Change.
	Kind    string `json:"type"`
	Name    string `json:"name"`
	Of      string `json:"of,omitempty"`
	Account string `json:"accountId,omitempty"`
	Region  string `json:"region,omitempty"`
	// Details say what the source has done, and Commands repeat it where a command can.
	Details  []string `json:"details,omitempty"`
	Commands []string `json:"commands,omitempty"`
	// Record is the source's key, material, secret, parameter, version or KMIP object that the live state
	// lacks. It is nil for other items.
	Record any `json:"-"`
}

// Resource returns the ARN of the resource that restoring the item creates or extends.
func (i *Item) Resource() string { return cmp.Or(i.Of, i.Name) }

// States compares two states of one cluster. The items are sorted by kind and name.
func States(live, source *fsm.Snapshot) []Item {
	c, differences := newComparison(live, source)
	items := c.clusterItems()
	for i := range differences {
		if item, ok := c.judge(&differences[i]); ok {
			items = append(items, item)
		}
	}
	return sorted(items)
}

func sorted(items []Item) []Item {
	slices.SortFunc(items, func(a, b Item) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Of, b.Of), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Verdict, b.Verdict), slices.Compare(a.Details, b.Details), slices.Compare(a.Commands, b.Commands))
	})
	return slices.CompactFunc(items, func(a, b Item) bool { // the versions of a resource move together
		return a.Record == nil && reflect.DeepEqual(a, b)
	})
}

type comparison struct {
	live, source *fsm.Snapshot
	fork
	restores restores
}

func newComparison(live, source *fsm.Snapshot) (*comparison, []fsm.Difference) {
	differences, sharedIndex, sharedTime := live.Differences(source)
	c := &comparison{live: live, source: source, fork: findFork(live, source, differences, sharedIndex, sharedTime)}
	c.restores = restoresSince(live.View().Marks(), c.here.low)
	return c, differences
}

// judge returns the item for a difference. ok is false if the source has nothing to add.
func (c *comparison) judge(d *fsm.Difference) (item Item, ok bool) {
	item = Item{Kind: d.Kind, Name: d.Name, Of: d.Of, Account: d.Account, Region: d.Region}
	if c.isOfReplica(d) {
		return item, false
	}
	if lost, ok := c.lostValue(d); ok {
		item.Verdict, item.Record = c.whyLost(lost), d.There
		c.doubtIfRestored(&item, lost)
		if lost.doomed {
			item.Details = []string{"scheduled for deletion there"}
		}
		return item, true
	}
	madeThere, undecided := c.direction(d)
	if !madeThere && !undecided {
		return item, false
	}
	r := &repeat{comparison: c, item: &item, onlyThere: madeThere}
	r.describe(d)
	switch {
	case undecided:
		item.Verdict = Undecided
	case r.revokes:
		item.Verdict = Revocation
	default:
		item.Verdict = Change
	}
	return item, len(item.Details) > 0
}

// isOfReplica reports whether a difference concerns a replica of a secret that the source also has as the
// primary. The primary's items cover it.
func (c *comparison) isOfReplica(d *fsm.Difference) bool {
	switch r := cmp.Or(d.There, d.Here).(type) {
	case *fsm.Secret:
		return r.Primary != ""
	case *fsm.SecretVersion:
		s, ok := c.source.View().Secret(r.Account, r.Region, r.Name)
		return ok && s.Primary != ""
	}
	return false
}

// A lostValue describes a key or value that only the source has.
type lostValue struct {
	// first and last are the log indexes at which its oldest and its newest part were written.
	first, last uint64
	created     int64
	// erases is set if destroying it would have been recorded as an erasure.
	erases bool
	// doomed is set if the source has scheduled its deletion, and destroyed if the live state records that.
	doomed, destroyed bool
}

func (l *lostValue) addPart(index uint64) {
	l.first = min(l.first, index)
	l.last = max(l.last, index)
}

// lostValue reports whether the source's side of a difference is a key or value that the live state lacks.
func (c *comparison) lostValue(d *fsm.Difference) (lostValue, bool) {
	l := lostValue{first: d.ThereIndex, last: d.ThereIndex, erases: true}
	view := c.source.View()
	switch r := d.There.(type) {
	case *fsm.Key:
		l.created, l.erases = r.Created, false
		l.doomed = r.State == awstypes.PendingDeletion || r.State == awstypes.PendingReplicaDeletion
		materials, _ := view.Materials(r.MaterialOwner(), 0, maxMaterials)
		for _, m := range materials {
			if !r.Replica || !c.hasMaterialsHere(r) { // otherwise restoring the replica revives no material
				l.addPart(m.ModIndex)
			}
			l.erases = l.erases || (m.Present() && !r.MultiRegion)
		}
	case *fsm.Secret:
		versions := view.SecretVersions(r)
		l.created, l.doomed, l.erases = r.Created, r.Deleted != 0, len(versions) > 0
		for _, v := range versions {
			l.addPart(v.ModIndex)
		}
	case *fsm.Parameter:
		l.created = created(c.source, r)
		for _, number := range r.Versions() {
			if v, ok := view.ParameterVersion(r, number); ok {
				l.addPart(v.ModIndex)
			}
		}
	case *fsm.KMIPObject:
		l.created, l.first = r.Created, min(r.Seq, r.ModIndex)
		_, l.destroyed = c.live.View().KMIPObject(r.Group, r.ID)
	case *fsm.Material:
		l.created = r.Created
	case *fsm.SecretVersion: // the live state may have another value with this ID
		l.created = r.Created
		return l, true
	case *fsm.ParameterVersion:
		l.created = r.Created
		return l, true
	default:
		return l, false
	}
	return l, d.Here == nil
}

// hasMaterialsHere reports whether the live state has the materials of a key, through a related multi-Region key.
func (c *comparison) hasMaterialsHere(k *fsm.Key) bool {
	materials, _ := c.live.View().Materials(k.MaterialOwner(), 0, 1)
	return len(materials) > 0
}

// maxMaterials is above the number of materials that a key can have.
const maxMaterials = 1 << 20

// nothingDestroyed reports whether the live state has destroyed nothing like the value since the fork.
func (c *comparison) nothingDestroyed(l lostValue) bool {
	return l.erases && !c.erasedHere && !c.here.rolledBack()
}

func (c *comparison) whyLost(l lostValue) Verdict {
	createdAfterFork := c.there.isAfterFork(l.first) && l.created >= c.there.began
	neverHere := createdAfterFork && !c.here.rolledBack() // a rollback may have been to the source's history
	switch {
	case l.destroyed:
		return Destroyed
	case neverHere || c.nothingDestroyed(l):
		if l.doomed {
			return Undecided
		}
		return Missing
	case c.there.isBeforeFork(l.last) && !c.here.rolledBack():
		return Destroyed
	}
	return Undecided
}

// direction says whether the source alone has caused a difference, or whether that cannot be decided. Both
// are false if the live state alone has caused it.
func (c *comparison) direction(d *fsm.Difference) (madeThere, undecided bool) {
	switch {
	case d.There == nil: // deleted there, or created here
		if c.here.isBeforeFork(d.HereIndex) {
			return true, false
		}
		if isUndated(d.Here) {
			return false, !c.contained
		}
		createdHere := created(c.live, d.Here)
		if c.here.isAfterFork(d.HereIndex) {
			return false, !c.contained && createdHere < c.here.began
		}
		return false, createdHere <= c.source.Time()
	case c.there.isBeforeFork(d.ThereIndex):
		return false, c.here.rolledBack() && !c.here.isAfterFork(d.HereIndex)
	case !c.there.isAfterFork(d.ThereIndex):
		return false, true
	case d.Here == nil: // created there, or deleted here
		madeThere = created(c.source, d.There) >= c.there.began
	default:
		madeThere = c.here.isBeforeFork(d.HereIndex)
	}
	return madeThere, !madeThere
}

// isUndated reports whether a record can be deleted, but does not show whether it existed before its last write.
func isUndated(record any) bool {
	switch record.(type) {
	case []fsm.Tag, *fsm.ParameterSetting, *fsm.SignOn:
		return true
	}
	return false
}

// created returns when a record of a state was created, or the state's time if the record does not say.
func created(state *fsm.Snapshot, record any) int64 {
	switch r := record.(type) {
	case *fsm.Parameter:
		if first, ok := state.View().ParameterVersion(r, 1); ok {
			return first.Created
		}
		return 0 // newer versions have displaced the first, so it can have any age
	case *fsm.Key:
		return r.Created
	case *fsm.Material:
		return r.Created
	case *fsm.Alias:
		return r.Created
	case *fsm.Grant:
		return r.Created
	case *fsm.Account:
		return r.Created
	case *fsm.AccessKey:
		return r.Created
	case *fsm.Identity:
		return r.Created
	case *fsm.ManagedPolicy:
		return r.Created
	case *fsm.InstanceProfile:
		return r.Created
	case *fsm.OpenIDProvider:
		return r.Created
	case *fsm.SAMLProvider:
		return r.Created
	case *fsm.SubjectBlock:
		return r.Created
	case *fsm.Retirement:
		return r.Created
	case *fsm.JoinToken:
		return r.Created
	case *fsm.XKSProxyStore:
		return r.Created
	case *fsm.CustomKeyStore:
		return r.Created
	case *fsm.KMIPClient:
		return r.Created
	case *fsm.KMIPObject:
		return r.Created
	case *fsm.Secret:
		return r.Created
	}
	return state.Time()
}
