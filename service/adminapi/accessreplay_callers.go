package adminapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	wire "github.com/kmsd/kmsd/wire/admin"
)

const (
	// lastCallsTime limits the replay of one call of each group, which decides most policies.
	// otherCallsTime limits the replay of the remaining calls, which rarely ends on a busy key.
	// Other accounts' searches may wait for both, so searchQueueTimeout in package service must be longer.
	lastCallsTime  = 5 * time.Second
	otherCallsTime = time.Second
	maxUnchecked   = 200
	// lastCallsAtOnce is how many groups' last calls are read together. Within such a batch, rare callers do not come first.
	lastCallsAtOnce = 64
)

// A replayGroup is a group of calls, and the progress of its replay.
type replayGroup struct {
	*search.GroupRecords
	checked int
	// rank is the number of its caller's groups that come first.
	rank int
}

func (cfg Config) replayByCaller(ctx context.Context, r *service.Request, in *wire.ReplayKeyPolicyRequest) (*wire.ReplayKeyPolicyResponse, error) {
	if in.Marker != nil {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "A replay by caller has only one page, and takes no marker."}
	}
	replay, err := r.Replay(in.Policy)
	if err != nil {
		return nil, err
	}
	now := time.UnixMilli(r.Now).UTC()
	days := *cmp.Or(in.Days, new(defaultCallerDays))
	from := inventory.FirstHour(now.AddDate(0, 0, -days).Unix(), now.Unix())
	groups, since, err := cfg.findGroups(ctx, r, from)
	if err != nil {
		return nil, err
	}
	if err := replayGroups(ctx, replay, groups); err != nil {
		return nil, err
	}
	out := replay.Result()
	out.Oldest = nil // the calls were not replayed in order
	out.Unchecked, out.UncheckedCalls = uncheckedOf(groups)
	cfg.describePeriod(out, r, since)
	if since > from {
		out.Incomplete = true
		out.Notes = append(out.Notes, noteTruncated)
	}
	return out, nil
}

// findGroups returns the groups of the key's calls in the caller's account and Region.
func (cfg Config) findGroups(ctx context.Context, r *service.Request, from int64) (groups []*replayGroup, since int64, err error) {
	if cfg.Callers == nil {
		return nil, 0, errNoSearch
	}
	q := search.CallerQuery{Account: r.Principal.Account, ARN: r.Keys[0].ARN, From: from, To: r.Now / 1000}
	known := map[*search.CallGroup]*replayGroup{}
	since, err = cfg.Callers(ctx, q, func(row search.CallerRow) {
		if row.Group.Region != r.Region {
			return
		}
		g := known[row.Group]
		if g == nil {
			g = &replayGroup{GroupRecords: search.NewGroupRecords(q, row.Group)}
			known[row.Group] = g
			groups = append(groups, g)
		}
		g.Add(row)
	})
	if err != nil {
		return nil, 0, fmt.Errorf("%w: searching for callers: %w", awstypes.ErrUnavailable, err)
	}
	return groups, since, nil
}

// sortRareFirst puts successful calls first. Among those, every caller gets a turn before any has a
// second one, and small groups come first.
func sortRareFirst(groups []*replayGroup) {
	slices.SortStableFunc(groups, func(a, b *replayGroup) int { return cmp.Or(compareSuccess(a, b), compareCalls(a, b)) })
	seen := map[string]int{}
	for _, g := range groups {
		g.rank = seen[g.Principal()]
		seen[g.Principal()]++
	}
	slices.SortStableFunc(groups, func(a, b *replayGroup) int { return cmp.Or(compareSuccess(a, b), cmp.Compare(a.rank, b.rank)) })
}

func compareCalls(a, b *replayGroup) int { return cmp.Compare(a.Calls, b.Calls) }

func compareSuccess(a, b *replayGroup) int {
	if a.ErrorCode != "" && b.ErrorCode != "" {
		return 0
	}
	return cmp.Compare(a.ErrorCode, b.ErrorCode)
}

// replayGroups replays the last call of each group, and then the other calls of the groups that this
// has not decided, the smallest group first.
func replayGroups(ctx context.Context, replay *service.Replay, groups []*replayGroup) error {
	lastCalls, cancel := context.WithTimeout(ctx, lastCallsTime)
	defer cancel()
	sortRareFirst(groups)
	for batch := range slices.Chunk(groups, lastCallsAtOnce) {
		if err := replayLast(lastCalls, replay, batch); err != nil {
			return err
		}
	}
	otherCalls, cancel := context.WithTimeout(ctx, otherCallsTime)
	defer cancel()
	slices.SortStableFunc(groups, compareCalls)
	for _, g := range groups {
		if err := g.replayOthers(otherCalls, replay); err != nil {
			return err
		}
	}
	return nil
}

func replayLast(ctx context.Context, replay *service.Replay, groups []*replayGroup) (err error) {
	var records []*search.GroupRecords
	for _, g := range groups {
		records = append(records, g.GroupRecords)
	}
	last := search.LastRecords(ctx, records)
	for _, g := range groups {
		if e := last[g.GroupRecords]; e != nil && err == nil && ctx.Err() == nil {
			g.checked, err = replay.AddGroup(e.Line, time.Unix(e.Time, 0).UTC(), g.Calls)
		}
	}
	return err
}

func (g *replayGroup) replayOthers(ctx context.Context, replay *service.Replay) error {
	if ctx.Err() != nil || g.checked >= g.Calls {
		return nil
	}
	for e := range g.Others(ctx) {
		added, err := replay.Add(e.Line, time.Unix(e.Time, 0).UTC())
		if err != nil || !added {
			return err
		}
		g.checked++
	}
	return nil
}

// uncheckedOf lists the groups that have unchecked calls by caller and operation, and counts those calls.
func uncheckedOf(groups []*replayGroup) (list []wire.UncheckedCaller, calls int) {
	for _, g := range groups {
		if g.checked >= g.Calls {
			continue
		}
		calls += g.Calls - g.checked
		at := slices.IndexFunc(list, func(u wire.UncheckedCaller) bool { return u.Principal == g.Principal() && u.Operation == g.Name })
		if at >= 0 {
			list[at].Checked += g.checked
			list[at].Calls += g.Calls
		} else if len(list) < maxUnchecked {
			list = append(list, wire.UncheckedCaller{Principal: g.Principal(), Operation: g.Name, Checked: g.checked, Calls: g.Calls})
		}
	}
	return list, calls
}
