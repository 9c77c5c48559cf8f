package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/adminapi/keyshare"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// checksPerSecond limits CheckKeyPolicy, per account.
const checksPerSecond = 10

// checkKeyPolicyOp describes CheckKeyPolicy. It needs the permission to store the policy, because
// validation shows which principals exist. The audit records of this operation and of ReplayKeyPolicy
// leave the policy out, since an editor sends many drafts.
func checkKeyPolicyOp() *service.Operation {
	return service.Op[wire.CheckKeyPolicyRequest, wire.CheckKeyPolicyResponse]{
		Rate: checksPerSecond,
		Keys: []service.KeyRule[wire.CheckKeyPolicyRequest]{{
			ID:       func(in *wire.CheckKeyPolicyRequest) string { return orEmpty(in.KeyID) },
			Optional: true, Action: "kms:PutKeyPolicy", States: service.AnyState,
			Conditions: func(in *wire.CheckKeyPolicyRequest, key string) []string {
				if key == "kms:bypasspolicylockoutsafetycheck" && in.Bypass != nil {
					return []string{strconv.FormatBool(*in.Bypass)}
				}
				return defaultPolicyName(key)
			},
		}},
		Params: func(in *wire.CheckKeyPolicyRequest, p *audit.Params) {
			p.OptString("keyId", in.KeyID)
			p.OptString("resourceArn", in.ResourceARN)
			p.OptBool("bypassPolicyLockoutSafetyCheck", in.Bypass)
		},
		Read: func(ctx context.Context, r *service.Request, in *wire.CheckKeyPolicyRequest) (*wire.CheckKeyPolicyResponse, error) {
			if in.ResourceARN != nil {
				return r.CheckResourcePolicy(ctx, *in.ResourceARN, in.Policy, orEmpty(in.StoredPolicy))
			}
			out, err := r.CheckKeyPolicy(ctx, in.Policy, in.Bypass != nil && *in.Bypass)
			if err != nil {
				return nil, err
			}
			return out, keyshare.Preview(r, in.Policy, out)
		},
	}.Serve(wire.CheckKeyPolicy)
}

// defaultPolicyName resolves kms:PolicyName.
func defaultPolicyName(key string) []string {
	if key != "kms:policyname" {
		return nil
	}
	return []string{"default"}
}

func replayKeyPolicyOp(cfg Config) *service.Operation {
	return service.Op[wire.ReplayKeyPolicyRequest, wire.ReplayKeyPolicyResponse]{
		Identity: lookupEventsAction, Searches: true, Rate: searchesPerSecond,
		Keys: []service.KeyRule[wire.ReplayKeyPolicyRequest]{{
			ID:     func(in *wire.ReplayKeyPolicyRequest) string { return in.KeyID },
			Action: "kms:GetKeyPolicy", States: service.AnyState,
			Conditions: func(_ *wire.ReplayKeyPolicyRequest, key string) []string { return defaultPolicyName(key) },
		}},
		Params: func(in *wire.ReplayKeyPolicyRequest, p *audit.Params) {
			p.String("keyId", in.KeyID)
			audit.OptInt(p, "days", in.Days)
			p.OptString("marker", in.Marker)
			p.OptBool("byCaller", in.ByCaller)
		},
		Read: cfg.replayKeyPolicy,
	}.Serve(wire.ReplayKeyPolicy)
}

const (
	defaultReplayDays = 7
	// defaultCallerDays includes the last run of a monthly job.
	defaultCallerDays = 35
	// A page of a replay ends after replayEvents or replayTime. They are read replayBatch at a time.
	replayEvents = 50_000
	replayTime   = 500 * time.Millisecond
	replayBatch  = 1000
)

// The notes of a replay.
const (
	noteState      = "Calls are rebuilt from their audit records and decided with the current identity policies, grants and tags."
	noteExternal   = "Denied calls from other accounts are not in this account's records, so those callers never appear as newly allowed."
	noteIncomplete = "This node lacks some audit records of the period."
	noteExpired    = "This node's audit log has no complete records before this period. The setting audit.keep limits its retention."
	noteTruncated  = "The audit log is not fully indexed, so calls before this period may be missing."
)

func (cfg Config) replayKeyPolicy(ctx context.Context, r *service.Request, in *wire.ReplayKeyPolicyRequest) (*wire.ReplayKeyPolicyResponse, error) {
	if in.ByCaller != nil && *in.ByCaller {
		return cfg.replayByCaller(ctx, r, in)
	}
	days := *cmp.Or(in.Days, new(defaultReplayDays))
	since := time.UnixMilli(r.Now).UTC().AddDate(0, 0, -days).Truncate(time.Second)
	q := ownEvents(r, since, search.Condition{Attribute: search.ResourceName, Values: []string{r.Keys[0].ARN}})
	q.Limit = replayBatch
	var err error
	if q.Before, err = parseReplayMarker(in.Marker); err != nil {
		return nil, err
	}
	replay, err := r.Replay(in.Policy)
	if err != nil {
		return nil, err
	}
	next, err := cfg.replayPage(ctx, replay, q)
	if err != nil {
		return nil, err
	}
	out := replay.Result()
	out.NextMarker = replayMarker(next)
	cfg.describePeriod(out, r, since.Unix())
	return out, nil
}

// describePeriod sets the period and the notes of a replay of the records from since on.
func (cfg Config) describePeriod(out *wire.ReplayKeyPolicyResponse, r *service.Request, since int64) {
	records := inventory.Records{Missing: cfg.MissingRecords, Beginning: cfg.Beginning}
	covered := records.Coverage(r.View, since, r.Now/1000)
	out.Since = covered.Since
	out.Incomplete = covered.Incomplete
	out.Notes = []string{noteState, noteExternal}
	if covered.Expired {
		out.Notes = append(out.Notes, noteExpired)
	} else if covered.Incomplete {
		out.Notes = append(out.Notes, noteIncomplete)
	}
}

// replayPage replays events until the page is full. It returns where the next page begins, or nil after
// the last event.
func (cfg Config) replayPage(ctx context.Context, replay *service.Replay, q *search.Query) (*search.Place, error) {
	began := time.Now()
	for n := 0; ; n += replayBatch {
		page, err := cfg.search(ctx, q)
		if err != nil {
			return nil, err
		}
		found := time.Now() // a slow search does not count against its own events
		for i := range page.Events {
			e := &page.Events[i]
			if added, err := replay.Add(e.Line, time.Unix(e.Time, 0).UTC()); err != nil || !added {
				return q.Before, err
			}
			q.Before = &e.Place
			if time.Since(found) > replayTime {
				return q.Before, nil
			}
		}
		q.Before = page.Next
		if page.Next == nil || n+replayBatch >= replayEvents || time.Since(began) > replayTime {
			return page.Next, nil
		}
	}
}

// A replay's marker is a position among the events. Only the caller's own are read from there, even if
// it is forged.
type replayPosition struct {
	Time int64  `json:"t"`
	Log  []byte `json:"l"` // need not be UTF-8
	Seq  uint64 `json:"s"`
}

func replayMarker(p *search.Place) string {
	if p == nil {
		return ""
	}
	text, _ := json.Marshal(replayPosition{p.Time, []byte(p.Log), p.Seq}) // cannot fail for this type
	return pagetoken.Encode(string(text))
}

func parseReplayMarker(marker *string) (*search.Place, error) {
	if marker == nil {
		return nil, nil
	}
	var p replayPosition
	text, ok := pagetoken.Decode(*marker)
	if !ok || json.Unmarshal([]byte(text), &p) != nil || p.Time <= 0 {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "The marker is not valid."}
	}
	return &search.Place{Time: p.Time, Log: string(p.Log), Seq: p.Seq}, nil
}
