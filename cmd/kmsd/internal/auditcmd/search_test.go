package auditcmd

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/testaudit"
)

// TestAuditTable prints records as on a terminal, which their text must not be able to control.
func TestAuditTable(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	std := &cli.Streams{Out: &out, Err: &out}
	c := auditFilter{Dir: testaudit.WriteSearchableLogs(t), Key: "alias/orders"}
	folder, q, err := c.open(t.Context(), std, c.request())
	if err != nil {
		t.Fatal(err)
	}
	page, err := server.NextRecords(t.Context(), folder.Search, q)
	if err != nil {
		t.Fatal(err)
	}
	p := RecordPrinter{Out: &out, Table: true}
	if err := p.Page(page.Records); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("%-21s", time.Date(2026, 12, 1, 10, 0, 0, 0, time.Local).Format("TIME (MST)")) +
		`WHO                           OPERATION                 ANSWER          ON
2026-12-01 10:03:00  bob                           Decrypt                   ok              key/1234abcd-12ab-34cd-56ef-1234567890ab
2026-12-01 10:02:00  ann\x1b[2J                    Encrypt                   AccessDenied    key/1234abcd-12ab-34cd-56ef-1234567890ab
2026-12-01 10:01:00  ann                           CreateAlias               ok              alias/orders
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

// TestAuditTail checks that tail prints the existing records, and then those added to the copy of
// another node's log.
func TestAuditTail(t *testing.T) {
	t.Parallel()
	dir := testaudit.WriteSearchableLogs(t)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	lines := make(chan string, 10)
	std := cli.NewStreams(cli.Process{Stdout: writerFunc(func(b []byte) { lines <- testaudit.EventIDs(string(b)) }), Stderr: &bytes.Buffer{}})
	done := make(chan error, 1)
	go func() {
		done <- (&auditTailCmd{Dir: dir, Principal: "ann"}).Run(ctx, std)
	}()
	got := []string{<-lines, <-lines}
	testaudit.WriteLog(t, filepath.Join(dir, "nodes", "b"), testaudit.Record("5", "Sign", "bob", 5, false), testaudit.Record("6", "Verify", "ann", 6, false))
	got = append(got, <-lines)
	end()
	if err := <-done; err != nil || !slices.Equal(got, []string{"1", "4", "6"}) {
		t.Errorf("got %q, %v, want 1, 4 and 6", got, err)
	}
}

func TestTimeArguments(t *testing.T) {
	t.Parallel()
	zone := time.FixedZone("", 3600)
	now := time.Date(2026, 3, 1, 12, 30, 0, 0, zone)
	for _, c := range []struct {
		text string
		end  bool
		want string
	}{
		{"now", false, "2026-03-01 12:30:00"},
		{"today", false, "2026-03-01 00:00:00"},
		{"today", true, "2026-03-01 23:59:59"},
		{"yesterday", false, "2026-02-28 00:00:00"},
		{"yesterday", true, "2026-02-28 23:59:59"},
		{"-2h", false, "2026-03-01 10:30:00"},
		{"-90m", true, "2026-03-01 11:00:00"},
		{"2h", false, "2026-03-01 10:30:00"},
		{"-3d", false, "2026-02-26 12:30:00"},
		{"2026-01-31", true, "2026-01-31 23:59:59"},
		{"2026-01-31 15:04", true, "2026-01-31 15:04:00"},
		{"2026-01-31 15:04:05", false, "2026-01-31 15:04:05"},
		{"2026-01-31T15:04:05Z", false, "2026-01-31 16:04:05"},
	} {
		got, err := cli.TimeArg(c.text).Seconds(now, c.end)
		if text := time.Unix(got, 0).In(zone).Format(time.DateTime); err != nil || text != c.want {
			t.Errorf("%s: got %s, %v, want %s", c.text, text, err, c.want)
		}
	}
	for _, wrong := range []string{"-", "-x", "--2h", "-1", "2026-13-01", "tomorrow"} {
		if _, err := cli.TimeArg(wrong).Seconds(now, false); err == nil {
			t.Errorf("%q is taken for a time", wrong)
		}
	}
}

// Pages are limited by size in bytes, and following their markers returns all records.
func TestAuditSearchPages(t *testing.T) {
	t.Parallel()
	f := auditFilter{Dir: t.TempDir()}
	var log []byte
	for seq := 1; seq <= 3; seq++ {
		log = fmt.Appendf(log, `{"eventID":"%d","eventTime":"2026-12-01T10:00:00Z","userAgent":%q,"kmsd":{"seq":%[1]d,"prev":"%064[3]d"}}`+"\n",
			seq, strings.Repeat("x", 400<<10), 0)
	}
	if err := os.WriteFile(filepath.Join(f.Dir, "audit-00000000000000000001-20261201T100000Z.jsonl"), log, 0o600); err != nil {
		t.Fatal(err)
	}
	folder, q, err := f.open(t.Context(), &cli.Streams{Err: t.Output()}, f.request())
	if err != nil {
		t.Fatal(err)
	}
	var pages []string
	for more := true; more; {
		page, err := server.NextRecords(t.Context(), folder.Search, q)
		if err != nil {
			t.Fatal(err)
		}
		pages, more = append(pages, testaudit.EventIDs(strings.Join(page.Records, "\n"))), page.NextMarker != ""
		q.Before, _ = server.ParseSearchMarker(page.NextMarker)
	}
	if !slices.Equal(pages, []string{"3 2", "1"}) {
		t.Errorf("got the pages %q", pages)
	}
}
