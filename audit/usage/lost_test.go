package usage_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
	"github.com/kmsd/kmsd/wire/admin"
)

// call is the record of a request without a key, so many seconds after the Solo began.
func call(seq uint64, second int64) *search.Event {
	return &search.Event{
		Seq: seq, Time: testkit.Began.Unix() + second, ID: fmt.Appendf(nil, "%d-%d", seq, second), Source: []byte(audit.SourceKMS), Type: []byte("AwsApiCall"),
		ReadOnly: true, Name: []byte("GenerateRandom"), Account: []byte(testkit.Account), Node: []byte("kms2"),
		Caller: search.Caller{Type: []byte("Root"), Account: []byte(testkit.Account)},
	}
}

// TestLostRecords gives a Counter what is left of logs that have lost lines: each record that is
// there anywhere counts once, and what is nowhere is named.
func TestLostRecords(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	add := func(log string, from, to uint64, second int64) {
		for seq := from; seq <= to; seq++ {
			c.Add(log, call(seq, second+int64(seq-from)))
		}
	}
	want := func(plain uint64, missing ...admin.MissingRecords) {
		t.Helper()
		list, got := testusage.All(t, c, s.Machine.View(), "2026-11")
		if diff := cmp.Diff(missing, got); diff != "" || requests(list, testkit.Account, "").Plain != plain {
			t.Errorf("got %+v, want %d requests; missing: -want +got:\n%s", list, plain, diff)
		}
	}
	add("a", 1, 10, 0)
	want(10)
	// A power failure loses lines 8 to 10. The log continues and is read again from its beginning,
	// and the lost lines arrive in a separate copy.
	add("a", 1, 7, 0)
	add("a", 8, 12, 60)
	if after := c.After(search.Log{Name: "a.8-01020304"}); after != 10 {
		t.Errorf("the lines that the log has lost are counted up to %d, want 10", after)
	}
	want(15)
	// Another node's lost lines were never here.
	add("b", 1, 12, 0)
	if after := c.After(search.Log{Name: "b.8-01020304"}); after != 7 {
		t.Errorf("lost lines that were never seen are counted up to %d, want 7", after)
	}
	add("b.8-01020304", 8, 9, 7)
	want(29)
	// Lines 13 to 20 are gone.
	add("a", 21, 21, 120)
	from, to := testkit.Began.Add(64*time.Second).Truncate(time.Second), testkit.Began.Add(120*time.Second).Truncate(time.Second)
	want(30, admin.MissingRecords{NodeID: "a", Name: "kms2", From: &from, To: &to, Records: 8})
}

// TestServiceCalls: a service's request is charged to the account that it acts for. The copies of
// the record, for the operator account and for the key's owner, are not counted.
func TestServiceCalls(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	own, others := testkit.OtherARN("1234abcd-12ab-34cd-56ef-1234567890ab"), testkit.ARN("1234abcd-12ab-34cd-56ef-1234567890ab")
	n := uint64(0)
	add := func(recipient, id, owner, key string, caller search.Caller) {
		n++
		e := call(n, int64(n))
		e.ID, e.SharedID, e.Account, e.Caller = []byte(id), []byte("shared by "+key), []byte(recipient), caller
		e.Resources = []search.Resource{{Account: []byte(owner), ARN: []byte(key)}}
		c.Add("a", e)
	}
	service := search.Caller{Type: []byte("AWSService"), InvokedBy: []byte("vault.amazonaws.com")}
	session := search.Caller{Type: []byte("AssumedRole"), Account: []byte(testkit.Account), InvokedBy: []byte("vault.amazonaws.com")}
	add(testkit.OtherAccount, "1", testkit.OtherAccount, own, service)
	add(testkit.Account, "2", testkit.OtherAccount, own, session)
	add(testkit.OtherAccount, "3", testkit.Account, others, service)
	add(testkit.Account, "4", testkit.Account, others, service)
	list, _ := testusage.All(t, c, s.Machine.View(), "2026-11")
	if len(list) != 2 || requests(list, testkit.OtherAccount, own).Plain != 1 || requests(list, testkit.OtherAccount, others).Plain != 1 {
		t.Errorf("got %+v", list)
	}
}

// TestSilentNode: anything that a node may have written since the last contact is reported as
// missing until the node is back. An idle node is not reported.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	heard := s.Now()
	c := testusage.OpenWith(t, usage.Config{Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now,
		Heard: func(log string) (time.Time, bool) { return heard, log == "b" }})
	c.Add("a", call(1, 0))
	c.Add("b", call(1, 0))
	want := func(month string, missing ...admin.MissingRecords) {
		t.Helper()
		if _, got := testusage.All(t, c, s.Machine.View(), month); !cmp.Equal(missing, got) {
			t.Errorf("%s at %v: got %+v, want %+v", month, s.Now(), got, missing)
		}
	}
	want("2026-11")
	s.Advance(time.Hour)
	since := heard.Truncate(time.Second)
	want("2026-11", admin.MissingRecords{NodeID: "b", Name: "kms2", From: &since})
	want("2026-10")
	want("2026-12")
	heard = s.Now()
	want("2026-11")
}
