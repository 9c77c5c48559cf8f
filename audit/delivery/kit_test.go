package delivery_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fixture is a log and the position file of its target.
type fixture struct {
	dir      string
	stateDir string // of the log; may be empty
	log      *store.Log
	n        int // records that were written
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	p := &fixture{dir: t.TempDir()}
	p.open(t)
	return p
}

func (p *fixture) audit() string { return filepath.Join(p.dir, "audit") }

func (p *fixture) open(t *testing.T) {
	t.Helper()
	l, err := store.Open(store.Config{Dir: p.audit(), StateDir: p.stateDir, MaxFileBytes: 20_000}) // many files
	if err != nil {
		t.Fatal(err)
	}
	p.log = l
	t.Cleanup(func() { _ = l.Close() })
}

// record returns a record of an account.
func record(n int, account, region string) *audit.Record {
	return &audit.Record{
		EventID: fmt.Sprintf("event-%d", n), EventName: "Decrypt", EventSource: audit.SourceKMS, Region: region, Time: time.Now().UnixMilli(),
		Principal: awstypes.Principal{Type: awstypes.PrincipalRoot, Account: account, ARN: awstypes.RootARN(account)},
	}
}

// write writes n records.
func (p *fixture) write(t *testing.T, n int) {
	t.Helper()
	for range n {
		p.n++
		if err := p.log.Append(t.Context(), record(p.n, "111122223333", "us-east-1")); err != nil {
			t.Fatal(err)
		}
	}
}

// start starts a Sender to a target.
func (p *fixture) start(t *testing.T, target delivery.Target) *delivery.Sender {
	t.Helper()
	s, err := start(p, target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(s, 0) })
	return s
}

func start(p *fixture, target delivery.Target) (*delivery.Sender, error) {
	return delivery.Start(delivery.Config{
		Name: "test", Log: p.log, Dir: p.audit(), File: filepath.Join(p.dir, "sent"), Target: target, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
}

// stop stops a Sender, which has some time to send the rest.
func stop(s *delivery.Sender, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	s.Stop(ctx)
}

var errFault = errors.New("a fault of the test")

// A memory is a target that loses whatever was not settled.
type memory struct {
	mu    sync.Mutex
	sent  []string // since the last Settle
	kept  []string // for ever
	fault func(where string) error
	hangs chan struct{} // nil, or what Send waits for
	state int
}

func (m *memory) broken(where string) error {
	if m.fault == nil {
		return nil
	}
	return m.fault(where)
}

func (m *memory) Resume(state []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sent, m.state = nil, 0
	if len(state) > 0 {
		if _, err := fmt.Sscan(string(state), &m.state); err != nil {
			return err
		}
	}
	return m.broken("resume")
}

func (m *memory) Send(ctx context.Context, lines [][]byte) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if hangs := m.hangs; hangs != nil {
		m.mu.Unlock()
		select {
		case <-hangs:
		case <-ctx.Done():
		}
		m.mu.Lock()
	}
	if err := errors.Join(ctx.Err(), m.broken("send")); err != nil {
		return false, err
	}
	for _, line := range lines {
		m.sent = append(m.sent, eventID(line))
	}
	return true, nil
}

func eventID(line []byte) string {
	_, rest, _ := bytes.Cut(line, []byte(`"eventID":"`))
	id, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(id)
}

func (m *memory) Due() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.sent) >= 10
}

func (m *memory) Settle(context.Context) ([]byte, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.broken("settle"); err != nil {
		return nil, false, err
	}
	m.kept, m.sent = append(m.kept, m.sent...), nil
	m.state++
	if err := m.broken("answer"); err != nil { // the target has the lines, but its response is lost
		return nil, false, err
	}
	return fmt.Append(nil, m.state), true, nil
}

func (*memory) Close() {}

// all returns what the target has kept.
func (m *memory) all() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]string(nil), m.kept...)
}

// wantAll requires that the target has kept the records 1 to n, in order except for duplicates.
func wantAll(t *testing.T, kept []string, n int) {
	t.Helper()
	last := 0
	for _, id := range kept {
		var seq int
		if _, err := fmt.Sscanf(id, "event-%d", &seq); err != nil || seq > last+1 {
			t.Fatalf("%s came behind event-%d", id, last)
		}
		last = max(last, seq)
	}
	if last != n {
		t.Fatalf("the target has %d records, want %d", last, n)
	}
}
