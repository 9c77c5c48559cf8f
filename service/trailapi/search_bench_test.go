package trailapi_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// BenchmarkFirstPageOfRefusals searches the records of a million calls. Its 50 refusals are spread evenly, so
// each costs a block of the log.
func BenchmarkFirstPageOfRefusals(b *testing.B) {
	const calls, refusals = 1_000_000, 50
	s := testkit.Start(b)
	logger := slog.New(slog.DiscardHandler)
	index := search.NewIndex(b.TempDir(), logger)
	log := search.Log{Name: "solo", Dir: s.AuditDir, Wait: func(context.Context, uint64) error { return io.EOF }}
	index.After(log) // from its first line, as on a running node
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
	search.NewFollower(logger, index).Follow(b.Context(), log)
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.Operations = slices.DeleteFunc(cfg.Operations, func(r *service.Operation) bool { return r.Service != "kms" })
		cfg.Operations = append(cfg.Operations, trailapi.Operations(trailapi.Config{Search: index.Search})...)
	})
	for b.Loop() {
		in := admin.SearchEventsRequest{Refused: new(true)}
		for found := 0; found < refusals; { // on a busy machine, a call runs out of time and the console continues
			s.Advance(time.Second)
			var page admin.SearchEventsResponse
			body, _ := json.Marshal(in)
			if err := json.Unmarshal(s.Admin(b, testkit.Root, "SearchEvents", string(body)).Raw, &page); err != nil {
				b.Fatalf("found %d refusals: %v", found, err)
			}
			found, in.Marker = found+len(page.Events), &page.NextMarker
		}
	}
}
