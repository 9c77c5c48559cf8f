package search_test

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
		`"eventName":"RotationSucceeded"`:         search.OutcomeSucceeded,
		`"eventName":"RotationFailed"`:            search.OutcomeFailed,
		`"eventName":"RotationAbandoned"`:         search.OutcomeFailed,
		`"eventName":"TestRotationFailed"`:        search.OutcomeFailed,
		`"errorCode":"AccessDenied"`:              search.OutcomeFailed,
		`"errorCode":"DisabledException"`:         search.OutcomeFailed,
		`"errorCode":"ResourceNotFoundException"`: search.OutcomeProbe,
		`"errorCode":"ParameterNotFound"`:         search.OutcomeProbe,
		`"errorCode":"NoSuchEntityException"`:     search.OutcomeProbe,
		`"errorCode":"InvalidResourceId"`:         search.OutcomeProbe,
		`"errorCode":"DryRunOperationException"`:  search.OutcomeProbe,
	} {
		dir := t.TempDir()
		line := fmt.Sprintf(`{"eventTime":"%s",%s,"kmsd":{"seq":1,"prev":"%s"}}`+"\n", at(began), members, strings.Repeat("0", 64))
		if err := os.WriteFile(filepath.Join(dir, "audit-00000000000000000001-20261201T000000Z.jsonl"), []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		folder, err := search.OpenFolder(t.Context(), dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for _, outcome := range []string{search.OutcomeSucceeded, search.OutcomeProbe, search.OutcomeFailed} {
			q := &search.Query{Limit: 1, Conditions: []search.Condition{{Attribute: search.Outcome, Values: []string{outcome}}}}
			page, err := folder.Search(t.Context(), q)
			if err != nil || (len(page.Events) == 1) != (outcome == want) {
				t.Errorf("%s: a search for %s finds %d events, %v", members, outcome, len(page.Events), err)
			}
		}
	}
}
