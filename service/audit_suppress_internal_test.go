package service

import (
	"fmt"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// flood simulates n refusals at one instant, and returns how many get a record.
func flood(l *refusalLimiter, now time.Time, n int, caller func(i int) (provider, subject string)) (recorded int) {
	for i := range n {
		provider, subject := caller(i)
		who := (&awstypes.WebIdentity{Provider: provider, Subject: subject}).Principal("111122223333")
		if l.admit(&who, now) {
			recorded++
		}
	}
	return recorded
}

// Neither new subjects nor many providers evade the rate limit, and memory stays bounded.
func TestRefusalLimiterBounds(t *testing.T) {
	t.Parallel()
	l, now := newRefusalLimiter(), time.Unix(1_800_000_000, 0)
	if got := flood(l, now, 5000, func(i int) (string, string) { return "github", fmt.Sprint("branch-", i) }); got != 100 {
		t.Errorf("%d records of one provider, want 100", got)
	}
	if p := l.providers["github"]; len(p.callers) != 100 || len(p.suppressed.subjects) != 10 {
		t.Errorf("%d callers and %d subjects are kept", len(p.callers), len(p.suppressed.subjects))
	}
	if got := flood(l, now, 2000, func(i int) (string, string) { return fmt.Sprint("provider-", i%200), "one" }); got != 900 {
		t.Errorf("%d further records on the node, want 900", got)
	}
	var counted int64
	for _, c := range l.drain(now) {
		counted += c.count
	}
	if counted != 6000 {
		t.Errorf("%d refusals are counted, want 6000", counted)
	}
	if counts := l.drain(now.Add(time.Hour)); len(counts) != 0 || len(l.providers) != 0 {
		t.Errorf("after an idle hour: %d counts, %d providers", len(counts), len(l.providers))
	}
}
