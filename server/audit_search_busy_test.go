package server_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// indexMessages counts what nodes log about each other's search index.
type indexMessages struct{ received, wrong atomic.Int32 }

func (m *indexMessages) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("receiving the index")) {
		m.received.Add(1)
	}
	if bytes.Contains(line, []byte("index does not match")) {
		m.wrong.Add(1)
	}
	return len(line), nil
}

// The other nodes get the index of a busy log from its owner, and find its events with the owner
// running and dead: those in the received blocks, and those after the last one.
func TestBusyLogIsSearchedEverywhere(t *testing.T) {
	t.Parallel()
	var messages indexMessages
	options := testcluster.Options{AdjustNode: func(cfg *server.Config) {
		cfg.Log = slog.New(slog.NewTextHandler(&messages, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}}
	testcluster.Run(t, options, func(t *testing.T, c *testcluster.Cluster) {
		time.Sleep(5 * time.Second) // the copies exist
		marks := 0
		load := func(calls int) {
			for range calls / 500 {
				for range 499 {
					c.Must(0, "GenerateRandom", testkit.JSON{"NumberOfBytes": 1})
				}
				c.Must(0, "ListAliases", testkit.JSON{})
				marks++
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(500 * time.Millisecond)
		}
		wantMarks := func(i int) {
			t.Helper()
			out, refusal := c.DoIn(i, testkit.Root, "cloudtrail", "LookupEvents", testkit.JSON{
				"LookupAttributes": []testkit.JSON{{"AttributeKey": "EventName", "AttributeValue": "ListAliases"}},
			})
			if events, _ := out["Events"].([]any); refusal != nil || len(events) != marks {
				t.Errorf("node %d finds %d of %d events: %v", i, len(events), marks, refusal)
			}
		}
		load(3500)
		wantMarks(1)
		wantMarks(2)
		load(1000)
		c.StopAbruptly(0)
		wantMarks(1)
		wantMarks(2)
		if received, wrong := messages.received.Load(), messages.wrong.Load(); received != 2 || wrong != 0 {
			t.Errorf("%d nodes received an index and %d found it wrong, want 2 and 0", received, wrong)
		}
	})
}
