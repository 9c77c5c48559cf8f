package auditcmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

// A fakeLog has its newest record first, and counts the pages that are read.
type fakeLog struct {
	records []string
	calls   int
}

// add appends some lookups, and then a call of an operation.
func (l *fakeLog) add(lookups int, operation string) {
	const record = `{"eventTime":"2026-12-01T10:00:00Z","eventName":%q,"readOnly":true}`
	l.records = append(l.records, slices.Repeat([]string{fmt.Sprintf(record, "ListKeys")}, lookups)...)
	l.records = append(l.records, fmt.Sprintf(record, operation))
}

func (l *fakeLog) next(limit int) (*admin.SearchAuditResponse, error) {
	l.calls++
	size := min(limit, len(l.records))
	page := &admin.SearchAuditResponse{Records: l.records[:size]}
	l.records = l.records[size:]
	if len(l.records) > 0 {
		page.NextMarker = "more"
	}
	return page, nil
}

func TestLimitCountsShownRecords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name           string
		lookups, limit int
		shown, calls   int
		note           string
	}{
		{name: "no lookups", limit: 2, shown: 2, calls: 1, note: "newest 2 records"},
		{name: "one record", lookups: 1505, limit: 1, shown: 1, calls: 6, note: "1505 successful lookups"},
		{name: "surplus on the last page", lookups: 1505, limit: 2, shown: 2, calls: 5, note: "newest 2 records"},
		{name: "exactly all", lookups: 1505, limit: 3, shown: 3, calls: 5},
		{name: "default", lookups: 1505, limit: 100, shown: 3, calls: 4},
		{name: "too many lookups", lookups: maxHidden + 1, limit: 500, calls: 40, note: "stopped after that many lookups"},
		{name: "limit of one", limit: 1, shown: 1, calls: 1, note: "This is the newest record."},
		{name: "no limit", lookups: maxHidden + 1, shown: 3, calls: 41},
	} {
		log := new(fakeLog)
		log.add(c.lookups, "Encrypt")
		log.add(0, "Encrypt")
		log.add(0, "Encrypt")
		var out, notes strings.Builder
		printer := &RecordPrinter{Out: &out, Table: true}
		if _, err := (&auditSearchCmd{Limit: c.limit}).print(t.Context(), &cli.Streams{Err: &notes}, printer, log.next); err != nil {
			t.Fatal(err)
		}
		if shown := strings.Count(out.String(), "Encrypt"); shown != c.shown || log.calls != c.calls {
			t.Errorf("%s: got %d records in %d calls, want %d in %d", c.name, shown, log.calls, c.shown, c.calls)
		}
		saysMore := strings.Contains(notes.String(), "--limit=0")
		if !strings.Contains(notes.String(), c.note) || saysMore != (c.shown < 3) {
			t.Errorf("%s: got the notes %q, want %q", c.name, notes.String(), c.note)
		}
	}
}
