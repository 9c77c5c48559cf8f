package usage_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// spanLines is how many lines a node sums up at a time.
const spanLines = 1024

// A use identifies a row of the reports.
type use struct{ month, account, key string }

// A workload writes requests to the logs, and recounts them independently of the Counters.
type workload struct {
	*cluster
	rng    *rand.Rand
	made   int
	writes []*audit.Record // the latest ones
	uses   map[string]use  // of the records that are known to exist or to have expired, by event ID
}

func runWorkload(t *testing.T, seed uint64, test func(*workload)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2000, 1, 31, 23, 59, 45, 0, time.UTC)))
		test(&workload{cluster: newCluster(t, 3), rng: rand.New(rand.NewPCG(seed, 0)), uses: map[string]use{}})
	})
}

// write appends requests to a node's log. Every fiftieth is a write.
func (w *workload) write(n *node, requests int) {
	for range requests {
		w.made++
		r := &audit.Record{
			EventID: fmt.Sprint("event-", w.made), EventName: "Encrypt", EventSource: audit.SourceKMS, Time: time.Now().UnixMilli(), ReadOnly: true,
			Principal: awstypes.Principal{Type: awstypes.PrincipalRoot, Account: []string{testkit.Account, testkit.OtherAccount}[w.rng.IntN(2)]},
			Resources: []audit.Resource{{ARN: testkit.ARN(fmt.Sprintf("%08x-12ab-34cd-56ef-1234567890ab", w.rng.IntN(5)))}},
		}
		if w.made%50 == 0 {
			r.EventName, r.ReadOnly = "DisableKey", false
			w.writes = append(w.writes[max(0, len(w.writes)-5):], r)
		}
		must(w.t, n.run.Load().log.Append(w.t.Context(), r))
	}
}

// repeatWrites records the latest writes again, as a new leader does.
func (w *workload) repeatWrites(n *node) {
	for _, r := range w.writes {
		must(w.t, n.run.Load().log.Append(w.t.Context(), r))
	}
}

// recount reads the requests in the nodes' logs and copies.
func (w *workload) recount(nodes []*node) map[use]uint64 {
	for _, n := range nodes {
		for _, dir := range n.logDirs() {
			w.recountLog(dir)
		}
	}
	out := map[use]uint64{}
	for _, u := range w.uses {
		out[u]++
	}
	return out
}

func (w *workload) recountLog(dir string) {
	r := store.NewReader(dir, 0)
	defer r.Close()
	for {
		line, _, err := r.Next()
		if err == io.EOF {
			return
		}
		if errors.As(err, new(*store.GapError)) {
			continue
		}
		var record struct {
			EventID, EventTime, EventSource, RecipientAccountID string
			Resources                                           []struct{ ARN string }
		}
		must(w.t, errors.Join(err, json.Unmarshal(line, &record)))
		if record.EventSource == audit.SourceKMS {
			w.uses[record.EventID] = use{record.EventTime[:7], record.RecipientAccountID, record.Resources[0].ARN}
		}
	}
}

func (w *workload) reported(n *node) map[use]uint64 {
	out := map[use]uint64{}
	for _, month := range []string{"2000-01", "2000-02"} {
		list := w.report(n.run.Load(), month)
		for _, u := range list {
			out[use{month, u.AccountID, u.KeyARN}] = u.Requests.Plain
		}
	}
	return out
}

// check waits until the nodes have exchanged their copies, and compares all reports with the records.
func (w *workload) check() {
	w.t.Helper()
	time.Sleep(time.Minute)
	want := w.recount(w.running())
	for _, n := range w.running() {
		if diff := cmp.Diff(want, w.reported(n), cmp.AllowUnexported(use{})); diff != "" {
			w.t.Fatalf("node %s: -records +usage:\n%s", n.id, diff)
		}
	}
}

// step causes one random event.
func (w *workload) step() {
	n := w.running()[w.rng.IntN(len(w.running()))]
	switch w.rng.IntN(8) {
	case 0:
		w.repeatWrites(n)
	case 1:
		w.reported(n) // saves
	case 2:
		w.quiet.Store(w.rng.IntN(4) == 0)
	case 3:
		w.crash(n)
		time.Sleep(2 * time.Second)
		w.start(n)
	case 4:
		w.powerFailure(n)
	default:
		w.write(n, 1+w.rng.IntN(3*spanLines))
	}
	time.Sleep(time.Duration(w.rng.IntN(3000)) * time.Millisecond)
}

// powerFailure makes a node lose unsynced lines, and soon write as many new ones.
func (w *workload) powerFailure(n *node) {
	w.write(n, 1+w.rng.IntN(2*spanLines))
	time.Sleep(time.Duration(w.rng.IntN(4000)) * time.Millisecond)
	w.crash(n)
	n.loseUnsynced(w.t, w.rng.Int64N)
	time.Sleep(2 * time.Second)
	w.start(n)
	w.write(n, 1+w.rng.IntN(2*spanLines))
	time.Sleep(5 * time.Second)
}

// loseMessages loses or truncates every fourth answer with totals.
func (w *workload) loseMessages(seed uint64) {
	w.deliver.Store(new(func(answer []byte) ([]byte, error) {
		switch rand.New(rand.NewPCG(seed, uint64(time.Now().UnixNano()))).IntN(8) {
		case 0:
			return nil, errDown
		case 1:
			return answer[:len(answer)/2], nil
		}
		return answer, nil
	}))
}

// expire deletes all but the newest file of each log and copy, as retention does.
func (w *workload) expire(n *node) {
	w.crash(n)
	for _, dir := range n.logDirs() {
		files := logFiles(dir)
		for _, file := range files[:max(0, len(files)-1)] {
			must(w.t, os.Remove(file))
		}
	}
	w.start(n)
}

// TestTotalsEqualRecords compares every node's report with a recount of the records, across the end
// of a month, under crashes, power failures and lost messages, and after a node has joined, files
// have expired, and a node has died and been removed.
func TestTotalsEqualRecords(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for i := range uint64(sweep.Size(1, 30)) {
		seed := sweep.Seed(t) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runWorkload(t, seed, func(w *workload) {
				w.loseMessages(seed)
				for range sweep.Size(10, 16) {
					w.step()
				}
				w.join()
				w.check()
				for _, n := range w.running() {
					w.expire(n)
				}
				dead := w.running()[0]
				w.write(dead, 2*spanLines+100)
				time.Sleep(time.Duration(w.rng.IntN(3000)) * time.Millisecond)
				w.crash(dead)
				w.repeatWrites(w.running()[0])
				time.Sleep(time.Minute)
				w.remove(dead)
				w.check()
			})
		})
	}
}

// The lines that a node has lost were counted from its totals. Their successors have the same
// numbers, and count as well.
func TestOwnerLosesCountedLines(t *testing.T) {
	runWorkload(t, 1, func(w *workload) {
		owner, restarted := w.members[0], w.members[1]
		w.write(owner, spanLines+100)
		time.Sleep(5 * time.Second)
		w.reported(restarted)
		w.crash(restarted)
		w.crash(owner)
		owner.loseUnsynced(w.t, func(unsynced int64) int64 { return unsynced / 2 })
		w.start(owner)
		w.write(owner, spanLines+100)
		w.start(restarted)
		w.check()
		if want := 2*spanLines + 200; len(w.uses) != want || w.sent.Load() == 0 {
			w.t.Errorf("%d of %d records exist, and %d bytes of totals were sent", len(w.uses), want, w.sent.Load())
		}
	})
}

// The answers are changed, which shows whether a node counts from them or from its copy.
func TestTotalsAreUsedOnlyForBusyLogs(t *testing.T) {
	for _, tt := range []struct {
		name  string
		quiet bool
		moved uint64
	}{{"busy", false, spanLines}, {"quiet", true, 0}} {
		t.Run(tt.name, func(t *testing.T) {
			runWorkload(t, 1, func(w *workload) {
				const other = "999999999999"
				w.quiet.Store(tt.quiet)
				w.deliver.Store(new(func(answer []byte) ([]byte, error) { return replaceAccounts(answer, other), nil }))
				w.write(w.members[0], spanLines+10)
				time.Sleep(5 * time.Second)
				var total, moved uint64
				for u, n := range w.reported(w.members[1]) {
					total += n
					if u.account == other {
						moved += n
					}
				}
				if total != spanLines+10 || moved != tt.moved || tt.moved == 0 && w.sent.Load() > 0 {
					w.t.Errorf("got %d requests, %d of them from %d bytes of totals", total, moved, w.sent.Load())
				}
			})
		})
	}
}

func replaceAccounts(answer []byte, with string) []byte {
	answer = slices.Clone(answer)
	for i := range answer {
		if account := string(answer[i:min(i+len(with), len(answer))]); account == testkit.Account || account == testkit.OtherAccount {
			copy(answer[i:], with)
		}
	}
	return answer
}

// Saved totals include no record that a power failure of the whole cluster can lose.
func TestAllNodesLosePower(t *testing.T) {
	runWorkload(t, 1, func(w *workload) {
		w.write(w.members[0], 20)
		time.Sleep(5 * time.Second)
		w.reported(w.members[1])
		w.write(w.members[0], 20)
		time.Sleep(3 * time.Second)
		for _, n := range w.members {
			w.crash(n)
			n.loseUnsynced(w.t, func(int64) int64 { return 0 })
		}
		for _, n := range w.members {
			w.start(n)
		}
		w.write(w.members[0], 30)
		w.check()
		if len(w.uses) != 50 {
			w.t.Errorf("%d records exist, want the 20 that were reported and the 30 new ones", len(w.uses))
		}
	})
}
