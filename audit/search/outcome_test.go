package trail_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

// Each record is alone in its log, so no neighbor can make the index select its block.
func TestSearchFindsEachOutcome(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		`"eventName":"RotationSucceeded"`:         trail.OutcomeSucceeded,
		`"eventName":"RotationFailed"`:            trail.OutcomeFailed,
		`"eventName":"RotationAbandoned"`:         trail.OutcomeFailed,
		`"eventName":"TestRotationFailed"`:        trail.OutcomeFailed,
		`"errorCode":"AccessDenied"`:              trail.OutcomeFailed,
		`"errorCode":"DisabledException"`:         trail.OutcomeFailed,
		`"errorCode":"ResourceNotFoundException"`: trail.OutcomeProbe,
		`"errorCode":"ParameterNotFound"`:         trail.OutcomeProbe,
		`"errorCode":"NoSuchEntityException"`:     trail.OutcomeProbe,
		`"errorCode":"InvalidResourceId"`:         trail.OutcomeProbe,
		`"errorCode":"DryRunOperationException"`:  trail.OutcomeProbe,
	} {
		dir := t.TempDir()
		line := fmt.Sprintf(`{"eventTime":"%s",%s,"kmsd":{"seq":1,"prev":"%s"}}`+"\n", at(began), members, strings.Repeat("0", 64))
		if err := os.WriteFile(filepath.Join(dir, "audit-00000000000000000001-20261201T000000Z.jsonl"), []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		folder, err := trail.OpenFolder(t.Context(), dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for _, outcome := range []string{trail.OutcomeSucceeded, trail.OutcomeProbe, trail.OutcomeFailed} {
			q := &trail.Query{Limit: 1, Conditions: []trail.Condition{{Attribute: trail.Outcome, Values: []string{outcome}}}}
			page, err := folder.Search(t.Context(), q)
			if err != nil || (len(page.Events) == 1) != (outcome == want) {
				t.Errorf("%s: a search for %s finds %d events, %v", members, outcome, len(page.Events), err)
			}
		}
	}
}
