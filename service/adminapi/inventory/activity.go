package inventory

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// These are in seconds.
const (
	hour          = 60 * 60
	day           = 24 * hour
	defaultPeriod = 7 * day
	lookBack      = 90 * day // as in LookupEvents
)

var intervals = map[string]int64{"hour": hour, "day": day}

func checkActivity(in *admin.GetKeyActivityRequest, now int64) error {
	arn, _ := awstypes.ParseARN(in.KeyID)
	id, isKey := strings.CutPrefix(arn.Resource, "key/")
	isKeyARN := isKey && awstypes.ValidKeyID(id) && in.KeyID == awstypes.KeyARN(arn.Region, arn.Account, id)
	if !isKeyARN && !isSecretARN(in.KeyID) && !awstypes.ValidKeyID(in.KeyID) {
		return invalid("The value at 'keyId' is neither a key ID nor the ARN of a key or secret.")
	}
	if since, until := periodOf(in, now); since > until {
		return invalid("The period must begin before it ends, and include a part of the last 90 days.")
	}
	return nil
}

func isSecretARN(text string) bool {
	arn, _ := awstypes.ParseARN(text)
	return arn.Service == "secretsmanager" && strings.HasPrefix(arn.Resource, "secret:")
}

// periodOf returns the part of the requested period that can have records, in Unix seconds.
func periodOf(in *admin.GetKeyActivityRequest, nowMillis int64) (since, until int64) {
	now := nowMillis / 1000
	until = min(valueOr(in.Until, now), now)
	return max(valueOr(in.Since, until-defaultPeriod), now-lookBack), until
}

func (records Records) keyActivity(ctx context.Context, r *service.Request, in *admin.GetKeyActivityRequest) (*admin.GetKeyActivityResponse, error) {
	arn := in.KeyID
	if awstypes.ValidKeyID(arn) {
		arn = awstypes.KeyARN(r.Region, r.Principal.Account, arn)
	}
	now := r.Now / 1000
	from, to := periodOf(in, r.Now)
	q := search.CallerQuery{Account: r.Principal.Account, ARN: arn, From: FirstHour(from, now), To: to}.WholeHours()
	until := min(q.To, now)
	out := &admin.GetKeyActivityResponse{KeyARN: arn, Until: time.Unix(until, 0).UTC(), Interval: valueOr(in.Interval, "hour")}
	regions := regionFilter{lookUp: r.Permission("cloudtrail", "LookupEvents"), decisions: map[string]bool{}}
	counts := newSummary(out)
	since, err := records.Callers(ctx, q, func(row search.CallerRow) {
		if regions.allows(row.Group.Region) {
			counts.add(&row)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%w: searching for callers: %w", awstypes.ErrUnavailable, err)
	}
	counts.finish()
	covered := records.Coverage(r.View, since, until)
	out.Since, out.Incomplete, out.Expired = covered.Since, covered.Incomplete, covered.Expired
	if since > q.From && !covered.Incomplete {
		// Truncated would make clients ask for the earlier calls, some of which are already counted.
		out.Incomplete = true
		out.TimedOut = true
	}
	return out, regions.err
}

// A regionFilter decides LookupEvents once for each Region. A key's records are in its own Region,
// except those of XKS requests.
type regionFilter struct {
	lookUp    *service.OperationPermission
	decisions map[string]bool
	err       error
}

func (f *regionFilter) allows(region string) bool {
	allowed, decided := f.decisions[region]
	if !decided {
		var err error
		allowed, err = f.lookUp.InRegion(region)
		f.decisions[region] = allowed
		f.err = cmp.Or(f.err, err)
	}
	return allowed
}
