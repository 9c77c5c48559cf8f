package testkit

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

// Findings returns all pages of a policy review. A page has a time limit, so on a busy machine even a
// small state can need several.
func (s *Solo) Findings(t testing.TB) (all []admin.AccessFinding) {
	t.Helper()
	request := "{}"
	for {
		a := s.Admin(t, Root, "ListAccessFindings", request)
		var page admin.ListAccessFindingsResponse
		if err := json.Unmarshal(a.Raw, &page); err != nil {
			t.Fatalf("ListAccessFindings: got %v, %v", a.Refusal, a.Err)
		}
		all = append(all, page.Findings...)
		if page.NextMarker == "" {
			return all
		}
		request = fmt.Sprintf(`{"marker":%q}`, page.NextMarker)
	}
}

// FindingCodes returns the codes of Findings.
func (s *Solo) FindingCodes(t testing.TB) (codes []string) {
	t.Helper()
	for _, f := range s.Findings(t) {
		codes = append(codes, f.Code)
	}
	return codes
}
