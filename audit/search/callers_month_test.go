//go:build bench

package search_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A month has 30 days of 100 calls a second, in three logs.
const (
	monthRecords   = 30 * 24 * 3600 * 100
	sparseSegments = monthRecords / 3 / search.SegmentLines // in each log
	newestLines    = 60_000                                 // the records that each log has after those segments
	// busyPercent of the calls are on the key that is examined. Each other key has usualCallers.
	busyPercent  = 30
	usualCallers = 20
)

// A month is a synthetic audit log. Its index files are sparse: they have only the frame of the table
// that a query for the key reads. Of the records, only the newest and the first of each segment exist.
// The very first is that of a monthly job.
type month struct {
	*testkit.Solo
	b         *testing.B
	random    *rand.Rand
	key       string
	otherKeys []string
	// job and calls are real records of the key, one for each caller.
	job   string
	calls []string
}

func newMonth(b *testing.B, keys, callers int) *month {
	m := &month{Solo: testkit.Start(b), b: b, random: rand.New(rand.NewPCG(1, 0))}
	m.key = testkit.ARN(m.NewKey(b))
	m.job = m.record("monthly-job")
	for i := range callers {
		m.calls = append(m.calls, m.record(fmt.Sprint("app-", i)))
	}
	for range keys - 1 {
		m.otherKeys = append(m.otherKeys, testkit.ARN(fmt.Sprintf("%016x%020x", m.random.Uint64(), m.random.Uint64())))
	}
	return m
}

var variableMembers = regexp.MustCompile(`"eventTime":"[^"]*"(.*)"seq":\d+`)

// record makes a call as a new role, and returns its record with placeholders.
func (m *month) record(name string) string {
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:Encrypt","Resource":"*"}]}`
	role := m.NewIdentity(m.b, fsm.KindRole, testkit.Account, name, policy)
	in := testkit.JSON{"KeyId": m.key, "Plaintext": "eA==", "EncryptionContext": testkit.JSON{"app": name}}
	m.MustAs(m.b, m.Session(m.b, role), "Encrypt", in)
	head, _ := m.AuditLog.Head()
	log := store.NewReader(m.AuditDir, head-1)
	defer log.Close()
	line, _, err := log.Next()
	if err != nil {
		m.b.Fatal(err)
	}
	return variableMembers.ReplaceAllString(string(line), `"eventTime":"%s"$1"seq":%d`)
}

func (m *month) timeOf(seq uint64) int64 {
	const lines = sparseSegments*search.SegmentLines + newestLines
	return testkit.Began.Unix() - (lines-int64(seq))*3/100
}

func (m *month) line(record string, seq uint64) string {
	return fmt.Sprintf(record, at(m.timeOf(seq)), seq)
}

func (m *month) event(record string, seq uint64) *search.Event {
	return search.NewParser()([]byte(m.line(record, seq)), seq)
}

func (m *month) randomRecord() string {
	if m.random.IntN(100) < busyPercent {
		return m.calls[m.random.IntN(len(m.calls))]
	}
	return strings.ReplaceAll(m.calls[m.random.IntN(usualCallers)], m.key, m.otherKeys[m.random.IntN(len(m.otherKeys))])
}

// eventsOfFrame returns an event for each caller of the key, and of the keys that share its frame.
func (m *month) eventsOfFrame() (events []*search.Event) {
	for _, record := range m.calls {
		events = append(events, m.event(record, 1))
	}
	for _, other := range m.otherKeys {
		if search.FrameOf(testkit.Account, other) == search.FrameOf(testkit.Account, m.key) {
			for _, record := range m.calls[:usualCallers] {
				events = append(events, m.event(strings.ReplaceAll(record, m.key, other), 1))
			}
		}
	}
	return events
}

// write writes the logs and their index once, and lets the service search them.
func (m *month) write() {
	if m.Index != nil {
		return
	}
	logger := slog.New(slog.DiscardHandler)
	files := m.b.TempDir()
	m.Index = search.NewIndex(files, logger)
	for _, name := range []string{"a", "b", "c"} {
		log := search.Log{Name: name, Dir: m.b.TempDir(), Wait: func(context.Context, uint64) error { return io.EOF }}
		m.writeSegments(log, filepath.Join(files, name))
		const first = sparseSegments*search.SegmentLines + 1
		lines := make([]string, newestLines)
		for i := range lines {
			lines[i] = m.line(m.randomRecord(), uint64(first+i))
		}
		writeLog(m.b, log.Dir, first, lines...)
		search.NewFollower(logger, m.Index).Follow(m.b.Context(), log)
	}
}

func (m *month) writeSegments(log search.Log, files string) {
	if err := os.Mkdir(files, 0o700); err != nil {
		m.b.Fatal(err)
	}
	events := m.eventsOfFrame()
	callsPerHalf := uint64(search.SegmentLines / 2 * busyPercent / 100 / len(m.calls))
	for number := range uint64(sparseSegments) {
		first := number*search.SegmentLines + 1
		last := first + search.SegmentLines - 1
		record := m.calls[0]
		if log.Name == "a" && number == 0 {
			record = m.job
		}
		writeLog(m.b, log.Dir, first, m.line(record, first))
		table := search.NewTable(number)
		table.Add(m.event(record, first))
		for _, e := range events {
			for _, e.Seq = range []uint64{first + m.random.Uint64N(1000), last - m.random.Uint64N(1000)} { // often in two hours
				e.Time = m.timeOf(e.Seq)
				table.AddMany(e, callsPerHalf)
			}
		}
		if err := table.WriteSparse(files, m.timeOf(first), m.timeOf(last)); err != nil {
			m.b.Fatal(err)
		}
	}
}
