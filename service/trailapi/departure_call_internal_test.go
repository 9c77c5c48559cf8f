package trailapi

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

func TestReportAbbreviatesPostQuantumRecipients(t *testing.T) {
	t.Parallel()
	classic := "age1" + strings.Repeat("x", 58)
	long := "age1pq1" + strings.Repeat("q", 1950)
	e := &search.Event{Name: []byte("SetBackupRecipients"), Parameters: []byte(`{"recipients":["` + classic + `","` + long + `"]}`)}
	want := classic + ", " + long[:32] + "…" + strings.Repeat("q", 32)
	if got := parseCall(e).identify(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
