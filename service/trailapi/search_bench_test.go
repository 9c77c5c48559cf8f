package trailapi_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/test/testkit"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/wire/admin"
)

// BenchmarkFirstPageOfRefusals searches the records of a million calls. Its 50 refusals are spread evenly, so
// each costs a block of the log.
func BenchmarkFirstPageOfRefusals(b *testing.B) {
	const calls, refusals = 1_000_000, 50
	s := testkit.Start(b)
	denied, _ := s.NewUser(b, testkit.Account, "denied")
	body := `{"KeyId":"` + s.NewKey(b) + `","Plaintext":"AA=="}`
	for i := range calls {
		who := testkit.Root
		if i%(calls/refusals) == 0 {
			who = denied
		}
		s.Raw(b, who, "kms", "Encrypt", body)
		s.Advance(time.Millisecond)
	}
	log := slog.New(slog.DiscardHandler)
	index := trail.NewIndex(b.TempDir(), log)
	following, end := context.WithCancel(b.Context())
	trail.NewFollower(log, index).Follow(following, trail.Log{Name: "solo", Dir: s.AuditDir, Wait: func(context.Context, uint64) error { end(); return nil }})
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.Rows = slices.DeleteFunc(cfg.Rows, func(r *service.Row) bool { return r.Service != "kms" })
		cfg.Rows = append(cfg.Rows, trailapi.Rows(trailapi.Config{Search: index.Search})...)
	})
	for b.Loop() {
		s.Advance(time.Second)
		var page admin.SearchEventsResponse
		if err := json.Unmarshal(s.Admin(b, testkit.Root, "SearchEvents", `{"refused":true}`).Raw, &page); len(page.Events) != refusals {
			b.Fatalf("found %d refusals: %v", len(page.Events), err)
		}
	}
}
