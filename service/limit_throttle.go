package service

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// throttle enforces the rate limits of the replicated settings with token buckets. A bucket holds
// one second's worth of requests, and at least one.
//
// Each node counts the calls that it executes. The leader counts writes, so their limits apply to
// the whole cluster. Reads are counted by the node that serves them, and each node allows the full
// rate. If the nodes divided the rate, a client with a single connection, and therefore a single
// node, would be throttled at rates that AWS allows.
type throttle struct {
	now     func() time.Time
	current atomic.Pointer[rates]
	mu      sync.Mutex // held while current is replaced
	counted recentCalls
	fixed   *buckets // for Traits.Rate and key stores' rates
	// refusals bounds the audit records of callers without a credential.
	refusals *refusalLimiter
}

func newThrottle(now func() time.Time) *throttle {
	t := &throttle{now: now, fixed: newBuckets(), refusals: newRefusalLimiter()}
	t.current.Store(new(rates))
	return t
}

// rates is one version of the rate limit settings, with its buckets.
type rates struct {
	source  *fsm.Throttle // nil: calls are not counted
	since   uint64        // the log index of the settings
	limits  map[Quota]limit
	buckets *buckets
}

// limit is the rate and burst size of one quota.
type limit struct {
	rate  rate.Limit
	burst int
}

// newLimit converts a rate in thousandths of a request per second.
func newLimit(milli uint32) limit {
	const one = 1000
	return limit{rate: rate.Limit(milli) / one, burst: int((milli + one - 1) / one)}
}

// admit counts the call's charges. It counts them once, even if the forwarding node resends the
// call. If a quota is exceeded, it returns that quota and ThrottlingException.
func (t *throttle) admit(r *Request, charges []charge) (Quota, error) {
	if n := r.op.Rate; n > 0 && !t.fixed.take(r.rateBucket(), limit{rate.Limit(n), n}, t.now()) {
		return Quota(r.op.Name), errRate
	}
	if store := r.keyStore(); store != nil && store.Rate > 0 && len(r.op.keys) > 0 {
		// The rate is part of the key, so that a changed rate gets a new bucket.
		key := bucketKey{account: store.Account, quota: Quota(store.Name), region: strconv.FormatUint(uint64(store.Rate), 10)}
		if !t.fixed.take(key, newLimit(store.Rate*1000), t.now()) {
			return quotaStore, errRate
		}
	}
	if len(charges) == 0 {
		return "", nil
	}
	rates := t.inForce(r.View.Throttle())
	if rates.source == nil {
		return "", nil
	}
	now := t.now()
	if r.root().op.Write && !t.counted.add(r.countedAs(), now) {
		return "", nil
	}
	for _, c := range charges {
		limit, limited := rates.limits[c.quota]
		if limited && !rates.buckets.take(bucketKey{r.Principal.Account, c.quota, c.region}, limit, now) {
			return c.quota, errThrottled
		}
	}
	return "", nil
}

// rateBucket returns the bucket for the call's Traits.Rate. The admin API has one for all Regions,
// because its callers can sign the same call for any Region.
func (r *Request) rateBucket() bucketKey {
	key := bucketKey{account: r.Principal.Account, quota: Quota(r.op.Name)}
	if r.op.Service != admin.ServiceName {
		key.region = r.Region
	}
	return key
}

// quotaStore is the metric label for the rate limits of key stores.
const quotaStore Quota = "key-store"

// errRate is the throttling error of services other than KMS.
var errRate = &awstypes.Error{Code: awstypes.CodeThrottling, Message: "Rate exceeded"}

// inForce returns the rates for the given settings, or for later settings if another call has
// already seen them.
func (t *throttle) inForce(source *fsm.Throttle, since uint64) *rates {
	current := t.current.Load()
	if current.source == source || current.since > since {
		return current
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	current = t.current.Load()
	if current.source == source || current.since > since {
		return current
	}
	current = newRates(source, since)
	t.current.Store(current)
	return current
}

func newRates(source *fsm.Throttle, since uint64) *rates {
	r := &rates{source: source, since: since}
	if source == nil {
		return r
	}
	list := source.Rates
	if source.AWS {
		list = AWSRates()
	}
	r.limits, r.buckets = make(map[Quota]limit, len(list)), newBuckets()
	for _, one := range list {
		r.limits[Quota(one.Quota)] = newLimit(one.Milli)
	}
	return r
}

// size is the number of buckets, for the metrics.
func (t *throttle) size() float64 {
	n := t.fixed.size()
	if b := t.current.Load().buckets; b != nil {
		n += b.size()
	}
	return float64(n)
}

const (
	// recentRetention is how long a counted call is remembered. A forwarding node resends a call
	// for at most writeTimeout.
	recentRetention = writeTimeout + 3*time.Second
	// maxRecent limits each of the two sets of remembered calls. Beyond it, a resent call may be
	// counted again.
	maxRecent = 1 << 16
)

// recentCalls remembers the request IDs of counted calls for at least recentRetention.
type recentCalls struct {
	mu           sync.Mutex
	newer, older map[string]struct{} // guarded by mu
	rotated      time.Time           // guarded by mu: when newer was empty
}

// add reports whether the call is new.
func (s *recentCalls) add(id string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || now.Sub(s.rotated) >= recentRetention || len(s.newer) >= maxRecent {
		s.older, s.newer, s.rotated = s.newer, map[string]struct{}{}, now
	}
	if _, known := s.older[id]; known {
		return false
	}
	if _, known := s.newer[id]; known {
		return false
	}
	s.newer[id] = struct{}{}
	return true
}
