package service

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The rates at which a node audits refusals of callers who are authenticated only by an identity
// provider. With a public issuer such as GitHub, anyone can be such a caller. One caller can have
// many subjects, and many accounts can trust one issuer, so each level has a limit. An account's
// revoked credentials count as one more provider.
var (
	callerRefusals   = limit{rate: 0.1, burst: 20}
	providerRefusals = limit{rate: 1, burst: 100}
	nodeRefusals     = limit{rate: 5, burst: 1000}
)

const (
	// eventSuppressed is the event that counts the refusals without a record of their own.
	eventSuppressed = "SuppressAuditRecords"
	// maxSubjects bounds the subjects that one such event names, and maxSubject each of them, in bytes.
	maxSubjects = 10
	maxSubject  = 256
)

// refusalLimiter decides which refusals of federated callers and revoked credentials get a record, and counts the others. It
// never changes a response and never sees an admitted caller, so a flood locks nobody out.
//
// Memory is bounded: there is an entry for each provider and account in the state at most, and a caller gets one
// only with a record, that is at the rate nodeRefusals. drain removes idle entries.
type refusalLimiter struct {
	mu        sync.Mutex
	node      *rate.Limiter                    // guarded by mu
	providers map[string]*providerRefusalState // guarded by mu; by the source from refusedCaller
}

// providerRefusalState is the limiter's state for one account's identity provider.
type providerRefusalState struct {
	bucket     *rate.Limiter
	callers    map[[sha256.Size]byte]*rate.Limiter // by the hash of the subject
	suppressed suppressed
}

// suppressed counts the refusals of one provider's callers that have no record.
type suppressed struct {
	account, provider string
	count             int64
	first, last       int64            // milliseconds since 1970
	subjects          map[string]int64 // the first maxSubjects
}

func newRefusalLimiter() *refusalLimiter {
	return &refusalLimiter{node: nodeRefusals.bucket(), providers: map[string]*providerRefusalState{}}
}

func (l limit) bucket() *rate.Limiter { return rate.NewLimiter(l.rate, l.burst) }

// refusedCaller returns whom a refusal counts against. The source is the ARN of the caller's provider, or the
// account of a revoked credential.
func refusedCaller(who *awstypes.Principal) (source, subject string) {
	switch {
	case who.IsExternalIdentity():
		return who.Web.Provider, who.Web.Subject
	case who.Person != nil:
		return who.Account, who.Person.Subject
	}
	return who.Account, who.UniqueID
}

// admit reports whether a refusal of the caller gets a record. If not, it counts the refusal. A
// suppressed refusal takes no token, so one noisy caller leaves the provider's tokens to the others.
func (l *refusalLimiter) admit(who *awstypes.Principal, now time.Time) bool {
	source, subject := refusedCaller(who)
	id := sha256.Sum256([]byte(subject))
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.provider(source)
	caller := p.callers[id]
	if caller == nil {
		caller = callerRefusals.bucket()
	}
	buckets := []*rate.Limiter{caller, p.bucket, l.node}
	if slices.ContainsFunc(buckets, func(b *rate.Limiter) bool { return b.TokensAt(now) < 1 }) {
		subject = string([]byte(subject[:min(len(subject), maxSubject)])) // a copy, not the whole token
		p.suppressed.add(suppressed{
			account: who.Account, provider: source, count: 1,
			first: now.UnixMilli(), last: now.UnixMilli(), subjects: map[string]int64{subject: 1},
		})
		return false
	}
	for _, b := range buckets {
		b.AllowN(now, 1)
	}
	p.callers[id] = caller
	return true
}

// provider finds or creates a provider's entry. The caller holds mu.
func (l *refusalLimiter) provider(arn string) *providerRefusalState {
	p := l.providers[arn]
	if p == nil {
		p = &providerRefusalState{bucket: providerRefusals.bucket(), callers: map[[sha256.Size]byte]*rate.Limiter{}}
		l.providers[arn] = p
	}
	return p
}

// drain returns and resets the counts, and removes the buckets that have refilled.
func (l *refusalLimiter) drain(now time.Time) (counts []suppressed) {
	full := func(b *rate.Limiter) bool { return b.TokensAt(now) >= float64(b.Burst()) }
	l.mu.Lock()
	defer l.mu.Unlock()
	for arn, p := range l.providers {
		if p.suppressed.count > 0 {
			counts = append(counts, p.suppressed)
			p.suppressed = suppressed{}
		}
		maps.DeleteFunc(p.callers, func(_ [sha256.Size]byte, b *rate.Limiter) bool { return full(b) })
		if len(p.callers) == 0 && full(p.bucket) {
			delete(l.providers, arn)
		}
	}
	return counts
}

// putBack restores drained counts that could not be recorded.
func (l *refusalLimiter) putBack(counts []suppressed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range counts {
		l.provider(c.provider).suppressed.add(c)
	}
}

func (s *suppressed) add(more suppressed) {
	if s.count == 0 {
		*s = more
		return
	}
	s.count += more.count
	s.first = min(s.first, more.first)
	s.last = max(s.last, more.last)
	for subject, n := range more.subjects {
		if s.subjects[subject] > 0 || len(s.subjects) < maxSubjects {
			s.subjects[subject] += n
		}
	}
}

func (s *suppressed) record(now time.Time) *audit.Record {
	r := &audit.Record{
		EventID: NewUUID(), EventName: eventSuppressed, EventSource: audit.SourceAdmin, Region: audit.GlobalRegion,
		Time: now.UnixMilli(), RecipientAccount: s.account, ServiceEvent: true,
	}
	if s.provider == s.account {
		r.Details.Bool("revokedCredentials", true)
	} else {
		r.Details.String("identityProvider", s.provider)
	}
	r.Details.Int("refusals", s.count)
	r.Details.String("firstTime", timeText(s.first))
	r.Details.String("lastTime", timeText(s.last))
	subjects := slices.Sorted(maps.Keys(s.subjects))
	r.Details.Objects("subjects", len(subjects), func(i int, p *audit.Params) {
		p.String("subject", subjects[i])
		p.Int("refusals", s.subjects[subjects[i]])
	})
	return r
}

// suppress reports whether a refusal is only counted, and gets no record of its own.
func (s *Service) suppress(r *Request) bool {
	if !r.Principal.IsExternalIdentity() || s.throttle.refusals.admit(&r.Principal, s.now()) {
		return false
	}
	s.metrics.suppressed.Inc()
	return true
}

// recordSuppressed writes one record for each provider with suppressed refusals. Counts that cannot be
// written are kept for the next call.
func (s *Service) recordSuppressed(ctx context.Context) {
	counts := s.throttle.refusals.drain(s.now())
	for i := range counts {
		if err := s.auditLog.Append(ctx, counts[i].record(s.now())); err != nil {
			s.throttle.refusals.putBack(counts[i:])
			s.log.Warn("the count of suppressed refusals was not recorded", "error", err)
			return
		}
	}
}
