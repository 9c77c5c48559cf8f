package trailapi

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/auditquery"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

// maxErasureEvents limits the records that ListKeyErasures takes from a search.
const maxErasureEvents = 500

var (
	restoreEvents = []string{"RestoreKey", "RestoreBackup"}
	erasureEvents = append([]string{"ScheduleKeyDeletion", "CancelKeyDeletion", "DeleteKey"}, restoreEvents...)
)

func (a api) erasuresOperation() *service.Operation {
	return service.Op[admin.ListKeyErasuresRequest, admin.ListKeyErasuresResponse]{
		Identity: "kms:ListKeys", Rate: searchesPerSecond, Searches: true,
		Params: func(in *admin.ListKeyErasuresRequest, p *audit.Params) { p.String("keyId", in.KeyID) },
		Read:   a.listErasures,
	}.Serve(admin.ListKeyErasures)
}

// listErasures does the work of at most three pages of package search. A key that the caller may not ask about gets the
// response for one that never existed.
func (a api) listErasures(ctx context.Context, r *service.Request, in *admin.ListKeyErasuresRequest) (*admin.ListKeyErasuresResponse, error) {
	names, err := a.newAliases(r)
	if err != nil {
		return nil, err
	}
	searchesLog, err := r.Permission("cloudtrail", "LookupEvents").InRegion(r.Region)
	if err != nil {
		return nil, err
	}
	s := &erasureSearch{aliases: names}
	stories, err := s.stories(ctx, in.KeyID)
	if err != nil {
		return nil, err
	}
	out := &admin.ListKeyErasuresResponse{Erasures: []admin.KeyErasure{}}
	for _, story := range stories {
		if len(story.Events) > 0 && (searchesLog || s.isOwner(story)) {
			out.Erasures = append(out.Erasures, s.conclude(story))
		}
	}
	slices.SortStableFunc(out.Erasures, func(a, b admin.KeyErasure) int { return lastRecorded(b).Compare(lastRecorded(a)) })
	switch covered := s.coverage(0); {
	case s.stopped && (searchesLog || len(out.Erasures) > 0): // others could infer from it that the key existed
		out.Incomplete = "the search reached its limit before the oldest audit records"
	case covered.Expired:
		out.Incomplete = "the audit log only reaches back to " + covered.Since.Format(time.RFC3339)
	case covered.Incomplete:
		out.Incomplete = "this node lacks a part of the audit log"
	}
	return out, nil
}

// An erasureSearch is one call of ListKeyErasures.
type erasureSearch struct {
	*aliases
	// stopped is set once a search has ended before the oldest record.
	stopped bool
}

// stories returns a story for each key that may have one.
func (s *erasureSearch) stories(ctx context.Context, name string) ([]*story, error) {
	arns, err := s.keysNamed(ctx, name)
	if err != nil {
		return nil, err
	}
	// A key in use can be in every block of the log, beside the deletions of other keys. It has a story only after a
	// restore, and the index finds those rare events without reading such blocks.
	inUse := slices.DeleteFunc(slices.Clone(arns), func(arn string) bool { return !isInUse(s.liveKey(arn)) })
	restores, err := s.records(ctx, inUse, restoreEvents)
	if err != nil {
		return nil, err
	}
	arns = slices.DeleteFunc(arns, func(arn string) bool {
		return slices.Contains(inUse, arn) && !slices.ContainsFunc(restores, func(e *keyRecord) bool { return e.names(arn) })
	})
	records, err := s.records(ctx, arns, erasureEvents)
	var stories []*story
	for _, arn := range arns {
		stories = append(stories, newStory(arn, s.liveKey(arn), records))
	}
	return stories, err
}

// keysNamed returns the ARN of a key, or those of all keys that have had an alias.
func (s *erasureSearch) keysNamed(ctx context.Context, name string) (arns []string, err error) {
	name = strings.TrimPrefix(name, strings.TrimSuffix(s.keyARN(""), "key/"))
	if id := strings.TrimPrefix(name, "key/"); awstypes.ValidKeyID(id) {
		return []string{s.keyARN(id)}, nil
	}
	if !s.listable || !strings.HasPrefix(name, awstypes.AliasPrefix) {
		return nil, nil
	}
	arns, s.stopped, err = s.formerKeys(ctx, name, math.MaxInt64)
	if alias, ok := s.r.View.Alias(s.r.Principal.Account, s.r.Region, name); ok {
		arns = append(arns, s.keyARN(alias.KeyID))
	}
	slices.Sort(arns)
	return slices.Compact(arns), err
}

// liveKey returns nil if the caller's account has no such key.
func (s *erasureSearch) liveKey(arn string) *fsm.Key {
	if k, ok := s.r.View.Key(s.r.Region, strings.TrimPrefix(arn, s.keyARN(""))); ok && k.Account == s.r.Principal.Account {
		return k
	}
	return nil
}

// records returns the newest successful events with some names on any of the keys, oldest first.
func (s *erasureSearch) records(ctx context.Context, arns, events []string) (list []*keyRecord, err error) {
	if len(arns) == 0 {
		return nil, nil
	}
	q := query(s.r, &wire.LookupEventsRequest{MaxResults: new(maxErasureEvents)}, nil)
	q.From = 0
	auditquery.Require(q, search.EventName, events...)
	auditquery.Require(q, search.ResourceName, arns...)
	auditquery.Require(q, search.Refused, "false")
	page, err := s.search(ctx, q)
	s.stopped = s.stopped || page.Next != nil
	for _, found := range slices.Backward(page.Events) {
		list = append(list, parseKeyRecord(found.Line))
	}
	return list, err
}

// isOwner reports whether the caller has the action that sets a key's team apart from its users. It is decided on the
// key's tags, or on the recorded prefix if the key is gone or a restore has removed that tag.
func (s *erasureSearch) isOwner(story *story) bool {
	tags := s.tags(story)
	if len(prefixesIn(tags)) == 0 && story.Prefix != nil && *story.Prefix != "" {
		tags = append(slices.Clip(tags), fsm.Tag{Key: ownership.Tag, Value: *story.Prefix})
	}
	return len(prefixesIn(tags)) > 0 && s.r.AuthorizeAlso("kmsd:ExplainAccess", story.KeyARN, tags) == nil
}

func (s *erasureSearch) tags(story *story) []fsm.Tag {
	if story.live == nil {
		return nil
	}
	return s.r.View.Tags(story.live.Region, story.live.ID)
}

func prefixesIn(tags []fsm.Tag) []string {
	return ownership.Values(tags, func(t fsm.Tag) (string, string) { return t.Key, t.Value })
}

// conclude adds the facts that depend on more than the key's records.
func (s *erasureSearch) conclude(story *story) admin.KeyErasure {
	e := story.KeyErasure
	last := e.Events[len(e.Events)-1]
	// The missing records could show that the key was restored and destroyed again.
	isCertain := !last.Time.IsZero() && !s.coverage(last.Time.Unix()).Incomplete
	switch {
	case slices.ContainsFunc(e.Events, func(e admin.ErasureEvent) bool { return e.Kind == admin.ErasureRestored }):
		e.Restored = admin.Yes
	case isCertain && !story.repeatsRequest():
		e.Restored = admin.No
	default:
		e.Restored = admin.Unknown
	}
	switch {
	case story.live != nil:
		e.Backups.Held = admin.Yes
	case !isCertain:
		e.Backups = admin.KeyInBackups{Held: admin.Unknown, Reason: "audit records are missing"}
	case strings.HasPrefix(e.KeyARN, s.keyARN("mrk-")):
		e.Backups = admin.KeyInBackups{Held: admin.Unknown, Reason: "keys in other Regions may share its material"}
	default:
		e.Backups = s.InBackups(s.r.View, last.Time)
	}
	return e
}

// coverage examines the audit log from a time on, in Unix seconds.
func (s *erasureSearch) coverage(since int64) inventory.Coverage {
	return inventory.Records{Missing: s.Missing, Beginning: s.Beginning}.Coverage(s.r.View, since, s.r.Now/1000)
}

func lastRecorded(e admin.KeyErasure) time.Time {
	return slices.MaxFunc(e.Events, func(a, b admin.ErasureEvent) int { return a.Time.Compare(b.Time) }).Time
}
