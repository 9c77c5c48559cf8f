package server_test

import (
	"encoding/json"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
)

// TestUsageEqualsRecords independently counts the records of three nodes, one of which died as the
// leader, and compares the results. A Counter that crashes resumes from its last save.
func TestUsageEqualsRecords(t *testing.T) {
	t.Parallel()
	testcluster.Run(t, testcluster.Options{}, testUsageEqualsRecords)
}

func testUsageEqualsRecords(t *testing.T, cluster *testcluster.Cluster) {
	path := filepath.Join(t.TempDir(), "usage.db")
	view := func() *fsm.View { return cluster.View(cluster.Leader()) }
	c := testusage.Open(t, path, view, nil)
	read := func() {
		for i, n := range cluster.Nodes {
			testusage.Feed(t, c, string(rune('a'+i)), n.AuditDir)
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
	testusage.All(t, c, view(), month) // saves
	work()
	read()
	if err := c.Close(); err != nil { // and loses what it has not saved
		t.Fatal(err)
	}
	dead := cluster.Leader()
	cluster.StopAbruptly(dead)
	c = testusage.Open(t, path, view, nil)
	work()
	// The next leader writes the last records of the one that died once more.
	var want map[[2]string]uint64
	cluster.Until("a record in two logs", func() bool {
		repeated := 0
		want, repeated = countRecords(t, cluster)
		return repeated > 0
	})
	read()
	got := map[[2]string]uint64{}
	list, missing := testusage.All(t, c, view(), month)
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

// countRecords counts the records of requests in all logs by account and key, and how many stand twice.
func countRecords(t *testing.T, cluster *testcluster.Cluster) (out map[[2]string]uint64, repeated int) {
	out = map[[2]string]uint64{}
	seen := map[string]bool{}
	for _, n := range cluster.Nodes {
		r := store.NewReader(n.AuditDir, 0)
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
			if record.EventSource == audit.SourceAdmin { // a node's start or stop
				continue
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
