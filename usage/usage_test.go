package usage_test

import (
	"encoding/json"
	"io"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/testcluster"
	"github.com/kmsd/kmsd/internal/test/testkit"
	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/usage"
	"github.com/kmsd/kmsd/wire/admin"
)

// prices make each count visible in the cost.
var prices = admin.Prices{KeyMonth: 1, Plain: 10_000}

// open opens a Counter over a state.
func open(t testing.TB, path string, view func() *fsm.View, now func() time.Time) *usage.Counter {
	t.Helper()
	return openWith(t, usage.Config{Path: path, View: view, Now: now})
}

func openWith(t testing.TB, cfg usage.Config) *usage.Counter {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	c, err := usage.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// feed gives a Counter what it has not had of a log.
func feed(t *testing.T, c *usage.Counter, name, dir string) {
	t.Helper()
	r := audit.NewReader(dir, c.After(trail.Log{Name: name, Dir: dir}))
	defer r.Close()
	for {
		line, seq, err := r.Next()
		if err == io.EOF {
			return
		}
		var e trail.Event
		if err != nil || e.Parse(line) != nil {
			t.Fatal(err, string(line))
		}
		e.Seq = seq
		c.Add(name, &e)
	}
}

// all returns a month's usage, over all pages.
func all(t testing.TB, c *usage.Counter, view *fsm.View, text string) (out []admin.Usage, missing []admin.MissingRecords) {
	t.Helper()
	month, err := usage.ParseMonth(text)
	if err != nil {
		t.Fatal(err)
	}
	for marker := ""; ; {
		page, err := c.Page(t.Context(), view, month, marker, prices)
		if err != nil {
			t.Fatal(err)
		}
		out, missing = append(out, page.Usage...), append(missing, page.Missing...)
		if marker = page.NextMarker; marker == "" {
			return out, missing
		}
	}
}

// requests returns the requests of an account with a key.
func requests(list []admin.Usage, account, keyARN string) (out admin.Requests) {
	for _, u := range list {
		if u.AccountID == account && u.KeyARN == keyARN {
			out = u.Requests
		}
	}
	return out
}

// TestClasses checks the classes against AWS KMS's price list, and that the calling account pays,
// regardless of who owns the key.
func TestClasses(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	id := s.NewKey(t)
	for range 3 {
		s.NewBlob(t, id)
	}
	s.Must(t, "PutKeyPolicy", testkit.JSON{"KeyId": id, "Policy": `{"Statement":[{"Effect":"Allow","Principal":{"AWS":["` +
		testkit.Account + `","` + testkit.OtherAccount + `"]},"Action":"kms:*","Resource":"*"}]}`})
	s.MustAs(t, testkit.Other, "GenerateDataKey", testkit.JSON{"KeyId": testkit.ARN(id), "KeySpec": "AES_256"})
	s.Must(t, "GenerateDataKeyPair", testkit.JSON{"KeyId": id, "KeyPairSpec": "ECC_NIST_P256"})
	s.Must(t, "ListKeys", testkit.JSON{})
	if _, refusal := s.Do(t, testkit.Root, "GenerateDataKeyPair", testkit.JSON{"KeyId": "alias/none", "KeyPairSpec": "RSA_4096"}); refusal == nil {
		t.Fatal("a key pair without a key")
	}
	signer := s.Must(t, "CreateKey", testkit.JSON{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})["KeyMetadata"].(testkit.JSON)["KeyId"].(string)
	s.Must(t, "GetPublicKey", testkit.JSON{"KeyId": signer})
	s.Must(t, "DescribeKey", testkit.JSON{"KeyId": signer}) // management
	feed(t, c, "n", s.AuditDir)
	s.SetType(t, signer, "RSA_2048", "SIGN_VERIFY")
	s.Must(t, "GetPublicKey", testkit.JSON{"KeyId": signer})
	all(t, c, s.Machine.View(), "2026-11") // saves, so that the key is looked up again
	feed(t, c, "n", s.AuditDir)
	c.Add("m", &trail.Event{Seq: 1, Time: s.Now().Unix(), ID: []byte("pair"), Source: []byte(audit.SourceKMS), Type: []byte("AwsApiCall"), ReadOnly: true,
		Name: []byte("GenerateDataKeyPairWithoutPlaintext"), Parameters: []byte(`{"keyPairSpec":"RSA_3072"}`), Account: []byte(testkit.Account),
		Caller: trail.Caller{Type: []byte("Root"), Account: []byte(testkit.Account)}, Resources: []trail.Resource{{ARN: []byte(testkit.ARN(id))}}})
	list, missing := all(t, c, s.Machine.View(), "2026-11")
	for _, tt := range []struct {
		account, key string
		want         admin.Requests
	}{
		{testkit.Account, testkit.ARN(id), admin.Requests{Plain: 5, DataKeyPairECC: 1, DataKeyPairRSA: 1}}, // CreateKey, three Encrypt, PutKeyPolicy
		{testkit.OtherAccount, testkit.ARN(id), admin.Requests{Plain: 1}},
		{testkit.Account, testkit.ARN(signer), admin.Requests{Plain: 2, Asymmetric: 1, RSA2048: 1}},
		{testkit.Account, "", admin.Requests{Plain: 2}},
	} {
		if got := requests(list, tt.account, tt.key); got != tt.want {
			t.Errorf("%s with %s: got %+v, want %+v", tt.account, tt.key, got, tt.want)
		}
	}
	if len(list) != 4 || missing != nil {
		t.Errorf("got %+v, missing %+v", list, missing)
	}
}

// TestKeyMonths follows keys through December and January, by the hour.
func TestKeyMonths(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	until := func(at string) {
		when, err := time.Parse(time.DateTime, at)
		if err != nil {
			t.Fatal(err)
		}
		s.Advance(when.Sub(s.Now()))
	}
	december := func(key string, want float64) { wantHours(t, c, s, "2026-12", 744, key, want) }

	until("2026-12-01 10:30:00")
	stays, ends, doubts := s.NewKey(t), s.NewKey(t), s.NewKey(t)
	until("2026-12-02 10:30:00")
	december(stays, 25) // the hours from 10:00 on the first, the present one included
	s.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": ends, "PendingWindowInDays": 7})
	s.Must(t, "ScheduleKeyDeletion", testkit.JSON{"KeyId": doubts, "PendingWindowInDays": 7})
	until("2026-12-03 10:30:00")
	december(ends, 25)
	december(doubts, 25)
	s.Must(t, "CancelKeyDeletion", testkit.JSON{"KeyId": doubts})
	december(doubts, 49)
	feed(t, c, "n", s.AuditDir)

	s.Must(t, "RotateKeyOnDemand", testkit.JSON{"KeyId": stays})
	until("2026-12-04 10:00:00")
	december(stays, 72+24) // a second key-month begins with the rotation
	k, _ := s.Machine.View().Key(testkit.Region, ends)
	s.Advance(30 * 24 * time.Hour)
	s.Apply(t, fsm.DeleteKey{Account: k.Account, Region: k.Region, KeyID: k.ID, DeletionDate: k.DeletionDate})
	december(ends, 25) // also when the state has forgotten it
	december(stays, 744-10+744-58)
	wantHours(t, c, s, "2027-01", 744, stays, 2*(2*24+10))
	wantHours(t, c, s, "2027-01", 744, ends, 0)
}

// wantHours checks for how many hours a key is charged in a month.
func wantHours(t *testing.T, c *usage.Counter, s *testkit.Solo, month string, hours float64, key string, want float64) {
	t.Helper()
	list, _ := all(t, c, s.Machine.View(), month)
	var got float64
	for _, u := range list {
		if u.KeyARN == testkit.ARN(key) {
			got = u.KeyMonths * hours
		}
	}
	if diff := got - want; diff > 1e-6 || diff < -1e-6 {
		t.Errorf("%s: got %v hours, want %v", month, got, want)
	}
}

// TestUsageEqualsRecords independently counts the records of three nodes, one of which died as the
// leader, and compares the results. A Counter that crashes resumes from its last save.
func TestUsageEqualsRecords(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, testUsageEqualsRecords)
}

func testUsageEqualsRecords(t *testing.T, cluster *testcluster.Cluster) {
	path := filepath.Join(t.TempDir(), "usage.db")
	view := func() *fsm.View { return cluster.View(cluster.Leader()) }
	c := open(t, path, view, nil)
	read := func() {
		for i, n := range cluster.Nodes {
			feed(t, c, string(rune('a'+i)), n.AuditDir)
		}
	}
	month := time.Now().UTC().Format("2006-01")
	id := cluster.NewKey(0)
	work := func() {
		for i, n := range cluster.Nodes {
			if n.Node != nil {
				cluster.Must(i, "GenerateRandom", testkit.JSON{"NumberOfBytes": 1})
				cluster.Must(i, "GenerateDataKey", testkit.JSON{"KeyId": id, "KeySpec": "AES_256"})
				cluster.Must(i, "UpdateKeyDescription", testkit.JSON{"KeyId": id, "Description": "x"})
			}
		}
	}
	work()
	read()
	all(t, c, view(), month) // saves
	work()
	read()
	if err := c.Close(); err != nil { // and loses what it has not saved
		t.Fatal(err)
	}
	dead := cluster.Leader()
	cluster.StopAbruptly(dead)
	c = open(t, path, view, nil)
	work()
	// The next leader writes the last records of the one that died once more.
	var want map[[2]string]uint64
	cluster.Until("a record in two logs", func() bool {
		repeated := 0
		want, repeated = count(t, cluster)
		return repeated > 0
	})
	read()
	got := map[[2]string]uint64{}
	list, missing := all(t, c, view(), month)
	if missing != nil {
		t.Errorf("missing: %+v", missing)
	}
	for _, u := range list {
		got[[2]string{u.AccountID, u.KeyARN}] += u.Requests.Plain
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-records +usage:\n%s", diff)
	}
}

// count counts the records of requests in all logs by account and key, and how many stand twice.
func count(t *testing.T, cluster *testcluster.Cluster) (out map[[2]string]uint64, repeated int) {
	out = map[[2]string]uint64{}
	seen := map[string]bool{}
	for _, n := range cluster.Nodes {
		r := audit.NewReader(n.AuditDir, 0)
		for {
			line, _, err := r.Next()
			if err == io.EOF {
				break
			}
			var record struct {
				EventID, EventSource, RecipientAccountID string
				Resources                                []struct{ ARN string }
			}
			if err != nil || json.Unmarshal(line, &record) != nil {
				t.Fatal(err, string(line))
			}
			if seen[record.EventID] {
				repeated++
				continue
			}
			seen[record.EventID] = true
			key := ""
			if len(record.Resources) > 0 {
				key = record.Resources[0].ARN
			}
			out[[2]string{record.RecipientAccountID, key}]++
		}
		_ = r.Close()
	}
	return out, repeated
}
