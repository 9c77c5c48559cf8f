package trailapi

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// A keyRecord is an audit record, with the members that an erasure needs besides those of the Event.
type keyRecord struct {
	search.Event `json:"-"`
	Details      struct {
		Prefix  *string      `json:"kmsdPrefix"`
		Changes []fsm.Change `json:"changes"`
	} `json:"serviceEventDetails"`
	Retry struct {
		Of string `json:"repeatOf"`
	} `json:"additionalEventData"`
}

func parseKeyRecord(line []byte) *keyRecord {
	e := new(keyRecord)
	_ = e.Parse(line) // the search has parsed it too
	_ = json.Unmarshal(line, e)
	return e
}

func (e *keyRecord) names(arn string) bool {
	return slices.ContainsFunc(e.Resources, func(r search.Resource) bool { return string(r.ARN) == arn })
}

// gives reports whether the record is a rollback's notice that gives a key a fate.
func (e *keyRecord) gives(arn string, fate fsm.Fate) bool {
	return slices.Contains(e.Details.Changes, fsm.Change{Fate: fate, Kind: fsm.ChangeOfKey, Name: arn})
}

// A story is an erasure, as far as the key's records and its present state tell it.
type story struct {
	admin.KeyErasure
	live *fsm.Key // nil if the key does not exist
}

func isInUse(k *fsm.Key) bool {
	return k != nil && k.State != awstypes.PendingDeletion && k.State != awstypes.PendingReplicaDeletion
}

// newStory reads records, which begin with the oldest.
func newStory(arn string, live *fsm.Key, records []*keyRecord) *story {
	s := &story{KeyARN: arn, live: live}
	records = slices.DeleteFunc(slices.Clone(records), func(e *keyRecord) bool { return !e.names(arn) || e.Retry.Of != "" })
	for _, e := range records {
		s.add(e, records)
	}
	if live != nil {
		s.KeyState = string(live.State)
	}
	s.addUnrecorded()
	return s
}

func (s *story) last() admin.ErasureEvent {
	if len(s.Events) == 0 {
		return admin.ErasureEvent{}
	}
	return s.Events[len(s.Events)-1]
}

// isErasing reports whether the events so far leave the key pending deletion or destroyed.
func (s *story) isErasing() bool {
	last := s.last()
	return last.Kind == admin.ErasureRequested || last.Kind == admin.ErasureDestroyed || last.How == admin.RestoredKeepingRevocations
}

func (s *story) add(e *keyRecord, all []*keyRecord) {
	next := admin.ErasureEvent{Time: time.Unix(e.Time, 0).UTC(), EventID: string(e.ID)}
	caller := cmp.Or(e.Caller.Name(true), string(e.Caller.Account))
	if last := s.last(); last.Kind == admin.ErasureDestroyed && last.EventID != next.EventID && !slices.Contains(restoreEvents, string(e.Name)) {
		// Only a key that exists has further events. A recovery from a node that was behind leaves no record of that.
		s.Events = append(s.Events, admin.ErasureEvent{Kind: admin.ErasureRestored})
	}
	switch name, last := string(e.Name), s.last().Kind; {
	case name == "ScheduleKeyDeletion":
		next.Kind, next.By = admin.ErasureRequested, caller
	case name == "DeleteKey":
		next.Kind = admin.ErasureDestroyed
		s.Prefix = e.Details.Prefix
	case name == "CancelKeyDeletion" && last == admin.ErasureRequested: // together they are no erasure
		s.Events = s.Events[:len(s.Events)-1]
		return
	case name == "CancelKeyDeletion" && last != "":
		next.Kind, next.By = admin.ErasureCanceled, caller
	case name == "RestoreKey" && last == admin.ErasureDestroyed:
		next.Kind, next.How = admin.ErasureRestored, admin.RestoredAlone
	case s.isErasing() && (e.gives(s.KeyARN, fsm.FateRevived) || e.gives(s.KeyARN, fsm.FateReinstated)):
		next.Kind, next.How = admin.ErasureRestored, admin.RestoredUndoingRevocations
		// A large rollback has several notices, all with its time.
		if slices.ContainsFunc(all, func(n *keyRecord) bool { return n.Time == e.Time && n.gives(s.KeyARN, fsm.FateEnded) }) {
			next.How = admin.RestoredKeepingRevocations
		}
	default:
		return
	}
	s.Events = append(s.Events, next)
}

// addUnrecorded adds the events that must have happened, although no record of them was found.
func (s *story) addUnrecorded() {
	isDestroyed := s.last().Kind == admin.ErasureDestroyed
	switch {
	case s.live == nil && len(s.Events) == 0:
		return
	case s.live == nil && !isDestroyed:
		s.Events = append(s.Events, admin.ErasureEvent{Kind: admin.ErasureDestroyed})
	case s.live != nil && isDestroyed, isInUse(s.live) && s.isErasing():
		s.Events = append(s.Events, admin.ErasureEvent{Kind: admin.ErasureRestored})
	case isInUse(s.live) && len(s.Events) == 0:
		return
	}
	if len(s.Events) == 0 || s.Events[0].Kind != admin.ErasureRequested {
		s.Events = slices.Insert(s.Events, 0, admin.ErasureEvent{Kind: admin.ErasureRequested})
	}
}

// repeatsRequest reports whether a request has ended without a record. Either it was canceled, or a rollback has undone it.
func (s *story) repeatsRequest() bool {
	for i, e := range s.Events[1:] {
		if e.Kind == admin.ErasureRequested && s.Events[i].Kind == admin.ErasureRequested {
			return true
		}
	}
	return false
}
