package usage_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
)

// line is like call, with a text that the checksum covers.
func line(seq uint64) *search.Event {
	e := call(seq, 0)
	e.Line = fmt.Append(nil, "line ", seq)
	return e
}

func openAs(t testing.TB, s *testkit.Solo, self string) *usage.Counter {
	c := testusage.OpenWith(t, usage.Config{Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now, Self: self})
	if err := c.Observe(); err != nil {
		t.Fatal(err)
	}
	return c
}

// openPair returns the writer of the log "a" and another node. Both have counted its first line.
func openPair(t testing.TB, s *testkit.Solo) (owner, other *usage.Counter) {
	owner, other = openAs(t, s, "a"), openAs(t, s, "b")
	owner.Add("a", line(1))
	other.Add("a", line(1))
	return owner, other
}

const someKey = "1234abcd-12ab-34cd-56ef-1234567890ab"

// everyKind returns lines 2 and up, with each kind of event that counting distinguishes.
func everyKind() (list []*search.Event) {
	add := func(name string, change func(*search.Event)) {
		e := line(uint64(len(list) + 2))
		e.Name, e.Resources = []byte(name), []search.Resource{{Account: []byte(testkit.Account), ARN: []byte(testkit.ARN(someKey))}}
		change(e)
		list = append(list, e)
	}
	add("CreateKey", func(e *search.Event) {
		e.ReadOnly, e.Time, e.Response = false, e.Time-3*3600, []byte(`{"keyMetadata":{"keySpec":"RSA_2048"}}`)
	})
	add("ScheduleKeyDeletion", func(e *search.Event) { e.ReadOnly = false })
	add("CancelKeyDeletion", func(e *search.Event) { e.ReadOnly, e.ErrorCode = false, []byte("AccessDenied") })
	add("Sign", func(*search.Event) {})
	add("Sign", func(e *search.Event) { e.Time -= 31 * 24 * 3600 })
	add("GetSecretValue", func(e *search.Event) { e.Source = []byte(search.SourceSecrets) })
	add("GenerateDataKey", func(e *search.Event) {
		e.IP, e.Caller.InvokedBy = []byte(search.SourceSecrets), []byte(search.SourceSecrets)
	})
	for _, recipient := range []string{testkit.OtherAccount, testkit.Account} { // a service's call, and the key owner's copy
		add("GenerateDataKeyPair", func(e *search.Event) {
			e.Account, e.SharedID, e.Parameters = []byte(recipient), []byte("shared"), []byte(`{"keyPairSpec":"RSA_3072"}`)
			e.Caller = search.Caller{Type: []byte("AWSService"), InvokedBy: []byte("vault.amazonaws.com")}
		})
	}
	add("RestoreBackup", func(e *search.Event) { e.Source = []byte(audit.SourceAdmin) })
	return list
}

func goldenSpan(t testing.TB) []byte { return golden(t, "span.hex") }

func golden(t testing.TB, name string) []byte {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	if err == nil {
		text, err = hex.DecodeString(strings.TrimSpace(string(text)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// A span gives the report that its lines give, also after another log has had some of them.
func TestSpanCountsLikeItsLines(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	owner, other := openPair(t, s)
	for i, e := range everyKind() {
		owner.Add("a", e)
		if name := string(e.Name); name == "ScheduleKeyDeletion" || name == "GenerateDataKey" {
			e.Seq = uint64(i)
			other.Add("c", e)
		}
	}
	if got := slices.Concat(owner.Spans()...); !bytes.Equal(got, goldenSpan(t)) {
		t.Fatalf("the format has changed: %x", got)
	}
	must(t, other.AddSpans("a", goldenSpan(t)))
	if other.AddSpans("a", goldenSpan(t)) == nil {
		t.Error("a span was counted twice")
	}
	for _, month := range []string{"2026-10", "2026-11"} {
		want, _ := testusage.All(t, owner, s.Machine.View(), month)
		got, _ := testusage.All(t, other, s.Machine.View(), month)
		if diff := cmp.Diff(want, got); diff != "" || len(got) == 0 {
			t.Errorf("%s: got %d rows; -owner +other:\n%s", month, len(got), diff)
		}
	}
}

// With a new key in each request, messages stay within the limit and grow with the records.
func TestSpansOfManyKeys(t *testing.T) {
	t.Parallel()
	const keys = 12 * usage.SpanLines
	s := testkit.Start(t)
	owner, other := openPair(t, s)
	addKeyUses(owner, keys)
	size := 0
	for _, answer := range owner.Spans() {
		size += len(answer)
		if len(answer) > 1<<20-1024 {
			t.Errorf("an answer has %d bytes", len(answer))
		}
		must(t, other.AddSpans("a", answer))
	}
	if list, _ := testusage.All(t, other, s.Machine.View(), "2026-11"); len(list) != keys+1 || plain(list) != keys+1 || size > 128*keys {
		t.Errorf("got %d requests in %d rows from %d bytes", plain(list), len(list), size)
	}
}

func addKeyUses(c *usage.Counter, keys uint64) {
	for i := range keys {
		e := line(i + 2)
		e.Resources = []search.Resource{{ARN: []byte(testkit.ARN(fmt.Sprintf("%08x%s", i, someKey[8:])))}}
		c.Add("a", e)
	}
}

// These are the positions of a span's fields, and of some of an event's.
const (
	spanFirst, spanLast, spanPrev, spanTime, spanEarliest, spanRows, spanEvents = 0, 1, 2, 4, 5, 6, 7
	eventTime, eventResources                                                   = 0, 16
)

func TestInvalidSpans(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	_, c := openPair(t, s)
	change := func(path []int, value any) []byte {
		var span []any
		must(t, cbor.Unmarshal(goldenSpan(t), &span))
		at := span
		for _, i := range path[:len(path)-1] {
			at = at[i].([]any)
		}
		at[path[len(path)-1]] = value
		text, err := cbor.Marshal(span)
		must(t, err)
		return text
	}
	const november = "\x5f\x02"
	row := func(text string) []byte { return change([]int{spanRows, 0, 0}, []byte(text)) }
	counts := func(n ...byte) []byte { return change([]int{spanRows, 0, 1}, n) }
	for name, answer := range map[string][]byte{
		"truncated":            goldenSpan(t)[:100],
		"repeated":             bytes.Repeat(goldenSpan(t), 2),
		"too large":            make([]byte, 1<<20),
		"counted already":      change([]int{spanFirst}, 1),
		"backward":             change([]int{spanLast}, 1),
		"too long":             change([]int{spanLast}, usage.SpanLines+2),
		"after another line":   change([]int{spanPrev}, 1),
		"in the future":        change([]int{spanTime}, s.Now().Add(48*time.Hour).Unix()),
		"long ago":             change([]int{spanEarliest}, 1),
		"no account":           row(november),
		"bad account":          row(november + "12345678901\x1b"),
		"later month":          row("\x5f\x03" + testkit.Account),
		"expired month":        row("\x5e\x02" + testkit.Account),
		"long ARN":             row(november + testkit.Account + "arn:" + strings.Repeat("x", 2048)),
		"no requests":          counts(0),
		"more than its lines":  counts(10),
		"overflow":             counts(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 2),
		"hours":                counts(1, 0, 0, 0, 0, 0, 0, 1),
		"event after its span": change([]int{spanEvents, 0, eventTime}, s.Now().Unix()+1),
		"empty resource":       change([]int{spanEvents, 0, eventResources}, []any{nil}),
	} {
		if c.AddSpans("a", answer) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	wantCounted(t, c, s, 1)
	must(t, c.AddSpans("a", row(november+testkit.Account)))
	if _, err := c.Answer(t.Context(), []byte("short")); err == nil {
		t.Error("a malformed request was answered")
	}
}

// FuzzSpans checks that no answer breaks the totals or their file.
func FuzzSpans(f *testing.F) {
	s := testkit.Start(f)
	f.Add(goldenSpan(f))
	f.Add(goldenSpan(f)[:50])
	f.Fuzz(func(t *testing.T, answer []byte) {
		if !usage.ValidSpans(answer, s.Now()) {
			return
		}
		c := openAs(t, s, "b")
		c.Add("a", line(1))
		_ = c.AddSpans("a", answer) // they may not follow that line
		if list, _ := testusage.All(t, c, s.Machine.View(), "2026-11"); plain(list) > 1+uint64(len(answer))*usage.SpanLines {
			t.Errorf("%d bytes gave %d requests", len(answer), plain(list))
		}
	})
}

func TestStoredPosition(t *testing.T) {
	t.Parallel()
	s, path := testkit.Start(t), filepath.Join(t.TempDir(), "usage.db")
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	c.Add("a", line(1))
	wantCounted(t, c, s, 1)
	must(t, c.Close())
	if got := storedPosition(t, path); !bytes.Equal(got, golden(t, "position-9.hex")) {
		t.Errorf("got %x", got)
	}
	c = testusage.Open(t, path, s.Machine.View, s.Now)
	c.Add("a", line(1))
	must(t, c.AddSpans("a", goldenSpan(t)))
	wantCounted(t, c, s, 5)
}

func storedPosition(t *testing.T, path string) (value []byte) {
	db, err := bbolt.Open(path, 0o600, nil)
	must(t, err)
	defer db.Close()
	must(t, db.View(func(tx *bbolt.Tx) error {
		value = bytes.Clone(tx.Bucket([]byte("logs")).Get([]byte("a")))
		return nil
	}))
	return value
}
