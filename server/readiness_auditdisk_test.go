package server

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestAuditDiskWatchIgnoresMembersThatAreNotBlocked(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name        string
		answer      any
		err         error
		failsAfter  time.Duration
		maxRequests int64
	}{
		{"busy", 200 * time.Millisecond, nil, auditBlockedLimit, 100},
		{"slow", 400 * time.Millisecond, nil, 2 * time.Second, 100},
		{"malformed answer", "1s", nil, auditBlockedLimit, 100},
		{"unavailable", nil, awstypes.ErrUnavailable, auditBlockedLimit, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			stalls := time.Now().Add(time.Minute)
			var requests atomic.Int64
			w := &auditDiskWatch{
				limit:   auditBlockedLimit,
				blocked: func() time.Duration { return max(0, time.Since(stalls)) },
				probe:   func() {},
				others:  func() []string { return []string{"other"} },
				call: func(context.Context, string, string, []byte) ([]byte, error) {
					requests.Add(1)
					answer, _ := json.Marshal(tt.answer) // each can be encoded
					return answer, tt.err
				},
			}
			go w.run(t.Context())
			time.Sleep(time.Until(stalls) + tt.failsAfter)
			for w.blocked() < time.Minute {
				if w.check() == nil {
					t.Fatalf("%s: still ready after %v", tt.name, w.blocked())
				}
				time.Sleep(auditDiskPoll)
			}
			if got := requests.Load(); got == 0 || got > tt.maxRequests {
				t.Errorf("%s: got %d requests, want 1 to %d", tt.name, got, tt.maxRequests)
			}
		})
	}
}
