package search_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func keyARN(account, name string) string { return "arn:aws:kms:r:" + account + ":key/" + name }

// testCallers have a %[1]d where their sessions differ.
var testCallers = []struct{ principal, identity string }{
	{"user", `"type":"IAMUser","principalId":"AIDA1","arn":"user","accessKeyId":"%[1]d"`},
	{"role", `"type":"AssumedRole","principalId":"AROA1:%[1]d","arn":"role/%[1]d","sessionContext":{"sessionIssuer":{"arn":"role"}}`},
	{"issuer", `"type":"FederatedUser","principalId":"a0:%[1]d","arn":"federated/%[1]d","sessionContext":{"sessionIssuer":{"arn":"issuer"}}`},
	{"a9", `"type":"AWSAccount","principalId":"AROA2:%[1]d","accountId":"a9"`},
	{"s3", `"type":"AWSService","invokedBy":"s3","accessKeyId":"%[1]d"`},
}

// randomCall returns a record with two keys, which may be the same one. Its request ID names its principal.
func randomCall(r *rand.Rand, log string, seq int) string {
	caller := testCallers[r.IntN(len(testCallers))]
	e := entry{
		seq: uint64(seq), time: began + int64(60*seq-r.IntN(200)), id: fmt.Sprint(log, seq),
		name: fmt.Sprint("n", r.IntN(2)), account: fmt.Sprint("a", r.IntN(2)), keyName: fmt.Sprint("k", r.IntN(3)),
	}
	return strings.NewReplacer(
		`"type":"Root"`, fmt.Sprintf(caller.identity, seq),
		`"readOnly"`, []string{"", "", `"errorCode":"Disabled",`}[r.IntN(3)]+`"requestID":"`+caller.principal+`","readOnly"`,
		`"awsRegion":"r"`, fmt.Sprintf(`"awsRegion":"r%d"`, r.IntN(5)/4),
		`}],`, `},{"type":"AWS::KMS::Key","ARN":"`+keyARN("a0", fmt.Sprint("k", r.IntN(3)))+`"}],`,
	).Replace(e.line())
}

func writeLog(t testing.TB, dir string, first uint64, lines ...string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, fmt.Sprintf("audit-%020d-20261201T000000Z.jsonl", first))
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// hourlyCalls has the count and the last time of calls, by their hour and description.
type hourlyCalls map[string][2]int64

func (h hourlyCalls) add(calls int, last int64, description ...any) {
	key := fmt.Sprintf("%d %s", last/3600, description)
	h[key] = [2]int64{h[key][0] + int64(calls), max(h[key][1], last)}
}

func (h hourlyCalls) addEvent(e *search.Event) {
	h.add(1, e.Time, e.RequestID, e.Region, e.Name, e.ErrorCode)
}

// rowsOf returns the rows of a query that must be answered in full.
func rowsOf(t *testing.T, x *search.Index, q search.CallerQuery) (rows []search.CallerRow, calls int) {
	t.Helper()
	since, err := x.Callers(t.Context(), q, func(r search.CallerRow) {
		rows = append(rows, r)
		calls += r.Calls
	})
	if err != nil || since != q.From/3600*3600 {
		t.Fatalf("%+v: complete since %d, %v", q, since, err)
	}
	return rows, calls
}

func compareWithScan(t *testing.T, x *search.Index, q search.CallerQuery) {
	t.Helper()
	scanned, counted, read := hourlyCalls{}, hourlyCalls{}, hourlyCalls{}
	rows, _ := rowsOf(t, x, q)
	groups := map[*search.CallGroup]*search.GroupRecords{}
	for _, r := range rows {
		counted.add(r.Calls, r.LastTime, r.Group.Principal(), r.Group.Region, r.Group.Name, r.Group.ErrorCode)
		if groups[r.Group] == nil {
			groups[r.Group] = search.NewGroupRecords(q, r.Group)
		}
		groups[r.Group].Add(r)
	}
	for _, g := range groups {
		read.addEvent(g.Last())
		for e := range g.Others(t.Context()) {
			read.addEvent(e)
		}
	}
	scan := &search.Query{From: q.From / 3600 * 3600, To: q.To/3600*3600 + 3599, Conditions: []search.Condition{
		{Attribute: search.Account, Values: []string{q.Account}}, {Attribute: search.ResourceName, Values: []string{q.ARN}},
	}}
	if since, err := x.Scan(t.Context(), scan, scanned.addEvent); err != nil || since != scan.From {
		t.Fatalf("scanned since %d, %v", since, err)
	}
	if diff := cmp.Diff(scanned, counted) + cmp.Diff(scanned, read); diff != "" {
		t.Fatalf("%+v: -scan +tables:\n%s", q, diff)
	}
}

// changeTables replaces the table in each index file.
func changeTables(t *testing.T, dir string, change func(table []byte) []byte) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*.idx"))
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, append(b[:search.TableOffset], change(b[search.TableOffset:])...), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func removeTable([]byte) []byte { return nil }

// The tables, and the records that they lead to, agree with a scan: before they exist, once they are
// built, when they are damaged, and in stored data without tables.
func TestCallersAgreeWithScan(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	synctest.Test(t, func(t *testing.T) {
		w := &world{dir: t.TempDir(), logs: []string{"a", "b"}}
		for _, log := range w.logs {
			for first := 1; first < 300; first += 50 {
				var lines []string
				for i := range 50 {
					lines = append(lines, randomCall(r, log, first+i))
				}
				writeLog(t, filepath.Join(w.dir, log), uint64(first), lines...)
			}
		}
		files := t.TempDir()
		keep := func(table []byte) []byte { return table }
		flip := func(table []byte) []byte {
			table[r.IntN(len(table))] ^= 0x55
			return table
		}
		for _, change := range []func([]byte) []byte{keep, keep, flip, removeTable} {
			changeTables(t, files, change)
			x := search.NewIndex(files, slog.New(slog.DiscardHandler))
			x.SetBlockLines(2)
			follow(t, x, w)
			for range sweep.Size(6, 100) {
				from := began + r.Int64N(4*3600)
				arn := keyARN("a0", fmt.Sprint("k", r.IntN(3)))
				compareWithScan(t, x, search.CallerQuery{Account: fmt.Sprint("a", r.IntN(2)), ARN: arn, From: from, To: from + r.Int64N(5*3600)})
			}
			x.Tend()
		}
	})
}

// gappyCalls asks for all calls of a gappyLog.
var gappyCalls = search.CallerQuery{Account: "a", ARN: keyARN("a", ""), From: began, To: began + 200}

// wantCalls checks the number of rows too: a table gives one for a segment, and a scan one for a block.
func (g *gappyLog) wantCalls(calls, rows int) {
	g.t.Helper()
	gotRows, gotCalls := rowsOf(g.t, g.index, gappyCalls)
	if gotCalls != calls || len(gotRows) != rows {
		g.t.Errorf("got %d calls in %d rows, want %d in %d", gotCalls, len(gotRows), calls, rows)
	}
}

func TestDamagedTablesAreRebuilt(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		files := filepath.Join(g.Dir, search.IndexDir)
		changeTables(g.t, files, func(table []byte) []byte {
			table[len(table)-10]++
			return table
		})
		g.wantCalls(200, 193)
		g.index.Tend()
		g.wantCalls(200, 4)

		changeTables(g.t, files, removeTable)
		g.start()
		g.wantCalls(200, 4)

		changeTables(g.t, files, removeTable)
		time.Sleep(time.Until(time.Unix(began, 0).AddDate(0, 0, 91)))
		g.start()
		g.wantCalls(200, 193)
	})
}

func TestCallersExpireWithTheirRecords(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.remove(1, 41)
		g.wantCalls(200-64, 3)
	})
}

func TestCallersIncludeLinesThatReturn(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		withGappyLog(t, func(g *gappyLog) {
			g.remove(41, 81, 121)
			g.write(161, 195)
			g.start()
			g.wantCalls(79, 3)
			for first := uint64(41); first < 200; first += 40 {
				g.write(first)
			}
			if restarts {
				g.start()
			}
			g.wantCalls(200, 193)
			g.wantCalls(200, 4)
		})
	}
}

func TestCallersCountRepeatedLinesOnce(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		for _, first := range []uint64{196, 100} {
			for seq := first; seq <= 200; seq++ {
				e := entry{seq: seq, time: began + int64(seq), name: "n", account: "a"}
				g.index.Add(g.Name, search.NewParser()([]byte(e.line()), seq))
			}
			g.wantCalls(200, 4)
		}
	})
}

// After a timeout, the answer has the older tables' calls, and says from when it is complete.
func TestCallersTimeOut(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		third, _ := filepath.Glob(filepath.Join(g.Dir, search.IndexDir, "a", "2_*"))
		if err := os.Truncate(third[0], search.TableOffset); err != nil {
			g.t.Fatal(err)
		}
		calls := 0
		since, err := g.index.Callers(g.t.Context(), gappyCalls, func(r search.CallerRow) {
			calls += r.Calls
			if r.LastTime == began+190 {
				time.Sleep(time.Minute)
			}
		})
		if err != nil || since != began+190 || calls != 128+11 {
			g.t.Errorf("got %d calls, complete from second %d, %v", calls, since-began, err)
		}
	})
}

func TestGroupRecordsIgnoreReplacedRecords(t *testing.T) {
	t.Parallel()
	for _, e := range []entry{{name: "n", account: "other"}, {name: "other", account: "a"}, {name: "n", account: "a", keyName: "other"}} {
		withGappyLog(t, func(g *gappyLog) {
			g.start()
			rows, _ := rowsOf(g.t, g.index, gappyCalls)
			records := search.NewGroupRecords(gappyCalls, rows[0].Group)
			records.Add(rows[0])
			var lines []string
			for e.seq, e.time = 161, began; e.seq <= 200; e.seq++ {
				lines = append(lines, strings.Replace(e.line(), "r:other:", "r:a:", 1))
			}
			writeLog(g.t, g.Dir, 161, lines...)
			if last := records.Last(); last != nil {
				g.t.Errorf("got %s", last.Line)
			}
			for other := range records.Others(g.t.Context()) {
				g.t.Errorf("got %s", other.Line)
			}
		})
	}
}

func TestBusyCopyGetsItsTables(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name      string
		staysBusy bool
		wait      time.Duration
	}{
		{"once it is quiet", false, 90 * time.Second},
		{"within an hour", true, 28 * time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, 1)
				p.add(10, time.Second/2) // the owner indexes the next lines during the pause that follows
				p.add(400, 5*time.Second)
				go p.other.Run(t.Context())
				time.Sleep(30 * time.Minute)
				p.wantFirstTable(false)
				p.change(func() { p.busy = tt.staysBusy })
				p.add(400, tt.wait) // newer segments must not hold up the first
				p.wantFirstTable(true)
			})
		})
	}
}

func TestBacklogOfOneLogDoesNotDelayAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, 1)
		p.add(10, time.Second/2)
		p.add(2000, 5*time.Second)
		p.stop()
		t.Cleanup(synctest.Wait) // Run must end before its directory is deleted

		slowlyQuiet := func() bool { // with its pauses, Run needs over a minute for each of the ten tables
			sleep.For(t.Context(), 15*time.Second)
			return false
		}
		go p.other.FollowCopy(t.Context(), p.log(), search.Owner{Busy: slowlyQuiet, Ask: p.ask})
		synctest.Wait()
		go p.other.Run(t.Context())
		time.Sleep(time.Second)

		p.logs = []string{"b"}
		p.grow(200)
		p.grow(1)
		p.other.After(search.Log{Name: "b", Dir: filepath.Join(p.dir, "b")})
		time.Sleep(5 * time.Minute)
		if built, _ := filepath.Glob(filepath.Join(p.files, "b", "0_*")); len(built) != 1 {
			t.Errorf("the second log has the index files %v, want one", built)
		}
	})
}

// wantFirstTable checks whether the copy's first segment has a table, and that the copy counts all calls either way.
func (p *pair) wantFirstTable(want bool) {
	p.t.Helper()
	first, _ := filepath.Glob(filepath.Join(p.files, "a", "0_*"))
	info, err := os.Stat(first[0])
	if err != nil {
		p.t.Fatal(err)
	}
	if hasTable := info.Size() > search.TableOffset; hasTable != want {
		p.t.Errorf("has a table: %t, want %t", hasTable, want)
	}
	e := p.entries[50]
	q := search.CallerQuery{Account: e.account, ARN: keyARN(e.account, e.keyName), From: began - 10, To: began + 100}
	_, all := rowsOf(p.t, p.owner, q)
	if _, got := rowsOf(p.t, p.other, q); got != all || got == 0 {
		p.t.Errorf("got %d of %d calls", got, all)
	}
}

// Sessions add no rows, and volumes only up to a limit.
func TestRowsOfAGroupAreBounded(t *testing.T) {
	t.Parallel()
	for _, caller := range testCallers {
		var lines [][]byte
		for i := range 600 {
			e := entry{time: began, name: "n", account: "a"}
			lines = append(lines, []byte(strings.NewReplacer(`"type":"Root"`, fmt.Sprintf(caller.identity, i),
				`"readOnly"`, fmt.Sprintf(`"requestParameters":{"encryptionContext":{"kmsd:volume":"v%d"}},"readOnly"`, i%300)).Replace(e.line())))
		}
		synctest.Test(t, func(t *testing.T) {
			rows, calls := rowsOf(t, indexOf(t, 1024, lines...), gappyCalls)
			if len(rows) != 257 || calls != 600 || rows[0].Name != "v0" || rows[0].Calls != 2 || rows[256].Detail != search.DetailOthers {
				t.Errorf("%s: got %d calls in %d rows, beginning with %+v", caller.principal, calls, len(rows), rows[0])
			}
		})
	}
}
