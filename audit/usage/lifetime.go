package usage

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A lifetime holds the times from which a key's key-months are computed, in Unix milliseconds.
type lifetime struct {
	Created int64
	// Ended is when the key was scheduled for deletion, after which it costs nothing, or 0 if it is
	// not scheduled. Only the latest such time counts, so a canceled deletion has no effect.
	Ended int64
	// Rotated are the first two rotations. AWS charges another key-month for each, and nothing
	// for those that follow.
	Rotated [2]int64
	Spec    awstypes.KeySpec
	// Absent holds the alternating times at which the key left the state and came back, through a
	// deletion or a restore. The slice is copied on write.
	Absent []int64 `cbor:",omitempty"`
}

// gone reports whether the key is known to have left the state.
func (l *lifetime) gone() bool { return len(l.Absent)%2 == 1 }

// since returns when the key last appeared or disappeared.
func (l *lifetime) since() int64 {
	if len(l.Absent) == 0 {
		return l.Created
	}
	return l.Absent[len(l.Absent)-1]
}

// end returns when charges for the key stopped, or 0 if that is not known.
func (l *lifetime) end() int64 {
	if l.gone() {
		return l.since()
	}
	return l.Ended
}

// mark records that the key appeared or disappeared, unless a later change is known. A key that was
// scheduled for deletion counts as absent from that time, so that restoring it does not change
// earlier months.
func (l *lifetime) mark(present bool, at int64) {
	if l.gone() != present || at == 0 || at < l.since() || l.Created == 0 && l.Ended == 0 {
		return
	}
	if !present && l.Ended > l.since() {
		at = min(at, l.Ended)
	}
	l.Absent = append(slices.Clip(l.Absent), at)
	if present && l.Ended <= at {
		l.Ended = 0
	}
}

// reconcile makes the lifetime agree with the state. An unrecorded appearance or disappearance is
// attributed to the next restore. If there is none, a missing key is charged only for the time that
// it certainly existed.
func (l *lifetime) reconcile(present bool, restores []int64) {
	if l.gone() != present || !present && l.Ended != 0 {
		return
	}
	next, _ := slices.BinarySearch(restores, l.since()+1)
	switch {
	case next < len(restores) && l.Created != 0:
		l.Absent = append(slices.Clip(l.Absent), restores[next])
	case present:
		l.Absent = l.Absent[:len(l.Absent)-1]
	default:
		l.Ended = l.since() + 1
	}
}

// lifetimeOf reads a key's lifetime from the state. Only the stored lifetime, noted, says when the
// key was absent, and since when a primary key has been waiting for its replicas' deletion.
func lifetimeOf(view *fsm.View, k *fsm.Key, noted lifetime) lifetime {
	l := lifetime{Created: k.Created, Spec: k.Spec, Absent: noted.Absent}
	if k.DeletionDate != 0 {
		l.Ended = k.DeletionDate - int64(k.PendingWindow)*24*time.Hour.Milliseconds()
	}
	if pending(k) && noted.Ended != 0 {
		l.Ended = noted.Ended
	}
	if k.Spec == awstypes.SymmetricDefault {
		materials, _ := view.Materials(k.MaterialOwner(), 1, len(l.Rotated))
		for i, m := range materials {
			if m.Rotated != 0 {
				l.Rotated[i] = max(m.Rotated, k.Created) // a replica is charged from its creation
			}
		}
	}
	return l
}

func pending(k *fsm.Key) bool {
	return k.State == awstypes.PendingDeletion || k.State == awstypes.PendingReplicaDeletion
}

// hours counts the chargeable hours in a time range, including partial hours. An hour counts twice
// after the first rotation, and three times after the second.
func (l *lifetime) hours(from, to int64) (n int64) {
	if l.Ended != 0 {
		to = min(to, l.Ended)
	}
	for i, since := range [...]int64{l.Created, l.Rotated[0], l.Rotated[1]} {
		if since != 0 || i == 0 {
			n += l.hoursPresent(max(since, from), to)
		}
	}
	return n
}

// hoursPresent counts the hours in a time range during which the key was present at any moment.
func (l *lifetime) hoursPresent(from, to int64) (n int64) {
	for i := 0; i <= len(l.Absent); i += 2 {
		end := to
		if i > 0 {
			from = max(from, l.Absent[i-1])
		}
		if i < len(l.Absent) {
			end = min(to, l.Absent[i])
		}
		if from < end {
			n += hoursUp(end) - from/hour
			from = hoursUp(end) * hour
		}
	}
	return n
}

const hour = int64(time.Hour / time.Millisecond)

func hoursUp(ms int64) int64 { return (ms + hour - 1) / hour }

// updateLifetimes stores what an event says about a key's lifetime, for use once the key is no
// longer in the state.
func (c *Counter) updateLifetimes(e *search.Event) {
	if e.ReadOnly || e.ErrorCode != nil {
		return
	}
	switch string(e.Name) {
	case "CreateKey", "RotateKey", "ScheduleKeyDeletion", "CancelKeyDeletion", "DeleteKey", "RestoreKey":
	default:
		return
	}
	for _, r := range e.Resources {
		path := keyPath(string(r.ARN))
		if path == "" {
			continue
		}
		view := c.cfg.View()
		k, known := keyAt(view, string(r.ARN))
		if known && k.Manager != awstypes.ManagerCustomer {
			continue
		}
		l := c.lifetime(path)
		if known {
			ended := l.Ended
			l = lifetimeOf(view, k, l)
			l.Ended = ended
		} else {
			l.reconstruct(e)
			c.markRemoved(&l)
		}
		l.apply(e, known && !pending(k))
		if l.Created != 0 || l.Ended != 0 || l.Rotated[0] != 0 {
			c.putLifetime(path, l)
		}
	}
}

// shortestWindow is the minimum waiting period of a key deletion.
const shortestWindow = 7 * 24 * hour

// markRemoved records the end of an absent key whose audit record arrived after a restore. If the
// restore is recent, no later deletion can have removed the key.
func (c *Counter) markRemoved(l *lifetime) {
	restores := c.history.Restores
	next, _ := slices.BinarySearch(restores, l.since()+1)
	if next < len(restores) && c.cfg.Now().UnixMilli()-restores[next] < shortestWindow {
		l.mark(false, restores[next])
	}
}

func (c *Counter) putLifetime(path string, l lifetime) {
	c.now.lives[path] = l
	c.now.events++
	c.now.changed = true
}

// reconstruct derives from an event what the state would say if it still had the key.
func (l *lifetime) reconstruct(e *search.Event) {
	at := e.Time * 1000
	switch {
	case string(e.Name) == "CreateKey":
		var out struct {
			KeyMetadata struct{ KeySpec, KeyManager string }
		}
		_ = json.Unmarshal(e.Response, &out) // on failure, assume a customer managed key of unknown spec
		if l.Created == 0 && out.KeyMetadata.KeyManager != "AWS" {
			l.Created, l.Spec = at, awstypes.KeySpec(out.KeyMetadata.KeySpec)
		}
	case string(e.Name) != "RotateKey", l.Rotated[0]/1000 == e.Time:
	case l.Rotated[0] == 0:
		l.Rotated[0] = at
	case l.Rotated[1] == 0:
		l.Rotated[1] = at
	}
}

// apply records an event about the key's deletion. Events from different logs arrive in any order.
// active is set if the key is in the state and is not pending deletion.
func (l *lifetime) apply(e *search.Event, active bool) {
	at := e.Time * 1000
	switch string(e.Name) {
	case "ScheduleKeyDeletion":
		l.Ended = max(l.Ended, at)
	case "CancelKeyDeletion":
		if l.Ended < at || l.Ended/1000 == e.Time && active {
			l.Ended = 0
		}
	case "DeleteKey":
		l.mark(false, at)
	case "RestoreKey":
		l.mark(true, at)
	}
}

// keyPath converts a key ARN to account/Region/ID, which sorts like the state's lists. It returns
// "" for any other ARN.
func keyPath(arn string) string {
	a, ok := awstypes.ParseARN(arn)
	id, isKey := strings.CutPrefix(a.Resource, "key/")
	if !ok || !isKey {
		return ""
	}
	return a.Account + "/" + a.Region + "/" + id
}

// arnAt returns the ARN of a key by its path.
func arnAt(path string) string {
	account, rest, _ := strings.Cut(path, "/")
	region, id, ok := strings.Cut(rest, "/")
	if !ok {
		return ""
	}
	return awstypes.KeyARN(region, account, id)
}
