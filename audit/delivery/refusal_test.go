package delivery_test

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
)

// A front is a syslog server in memory, behind something that completes each TLS handshake.
type front struct {
	server
	tls     *tls.Config
	handle  atomic.Pointer[func(*tls.Conn)] // nil: the server gets the connection
	resumed atomic.Bool                     // a client has resumed a session
}

func newFront(t *testing.T) *front {
	f := &front{t: t}
	f.tls, f.ca = serverTLS(t)
	t.Cleanup(f.served.Wait)
	return f
}

func (f *front) target(urgent bool) *delivery.Syslog {
	s := delivery.NewSyslog(delivery.SyslogConfig{Address: "127.0.0.1:6514", CA: f.ca, Host: "kms1", Urgent: urgent, Now: time.Now})
	s.SetDial(func() net.Conn {
		near, far := net.Pipe()
		f.served.Go(func() { f.serve(tls.Server(far, f.tls)) })
		return near
	})
	return s
}

func (f *front) serve(conn *tls.Conn) {
	defer conn.Close()
	if conn.Handshake() != nil {
		return
	}
	if conn.ConnectionState().DidResume {
		f.resumed.Store(true)
	}
	if handle := f.handle.Load(); handle != nil {
		(*handle)(conn)
		return
	}
	f.read(conn)
}

// dropAfter makes the front discard its input, and close each connection cleanly at the given age.
func (f *front) dropAfter(age time.Duration) {
	f.handle.Store(new(func(conn *tls.Conn) {
		end := time.Now().Add(age)
		_ = conn.SetReadDeadline(end) // which ends the copy
		_, _ = io.Copy(io.Discard, conn)
		time.Sleep(time.Until(end))
	}))
}

// ids returns the eventIDs that the server has.
func (f *front) ids() (out []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, text := range f.messages {
		out = append(out, eventID([]byte(text)))
	}
	return out
}

// startAwaited starts a Sender whose target must have each record before the reply.
func (p *fixture) startAwaited(t *testing.T, target delivery.Target) *delivery.AwaitedLog {
	t.Helper()
	s, err := delivery.Start(delivery.Config{
		Name: "test", Log: p.log, Dir: p.audit(), File: filepath.Join(p.dir, "sent"), Target: target, Urgent: true,
		Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(s, 0) })
	return &delivery.AwaitedLog{Log: p.log, Targets: []*delivery.Sender{s}, Limit: 2 * time.Second, Refuse: true}
}

// TestNoBackend: a front that closes connections on its own confirms nothing, neither while the node runs
// nor when it stops. The status says so without interruption, and the server gets everything later.
func TestNoBackend(t *testing.T) {
	t.Parallel()
	for _, age := range []time.Duration{time.Millisecond, 3 * time.Second, 12 * time.Second} {
		t.Run(age.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f, p := newFront(t), newFixture(t)
				f.dropAfter(age)
				s := p.start(t, f.target(false))
				p.write(t, 5)
				time.Sleep(2 * time.Minute)
				for range 20 {
					time.Sleep(time.Second)
					if got := s.Status(); got.Records != 5 || got.Age < 2*time.Minute || got.Failed < time.Minute {
						t.Fatalf("got %+v, want a lag of 5 records and a lasting failure", got)
					}
				}
				stop(s, time.Minute)
				stop(p.start(t, f.target(false)), time.Minute)
				f.handle.Store(nil)
				s = p.start(t, f.target(false))
				time.Sleep(time.Minute)
				wantAll(t, f.ids(), 5)
				if got := s.Status(); got.Records != 0 || got.Age != 0 || got.Err != nil {
					t.Errorf("got %+v, want no lag", got)
				}
			})
		})
	}
}

// TestCheck: a server that closes the connection after the handshake fails the check.
func TestCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFront(t)
		if err := f.target(false).Check(t.Context()); err != nil {
			t.Error(err)
		}
		for _, age := range []time.Duration{time.Millisecond, 3 * time.Second} {
			f.dropAfter(age)
			if err := f.target(false).Check(t.Context()); err == nil || !strings.Contains(err.Error(), "closed the connection") {
				t.Errorf("closed after %v: got %v", age, err)
			}
		}
	})
}

// TestCloseAfterLastWrite: a close that the last write of an old connection provokes is no confirmation.
func TestCloseAfterLastWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFront(t)
		f.dropAfter(9*time.Second + 100*time.Millisecond)
		target := f.target(false)
		defer target.Close()
		for _, pause := range []time.Duration{0, 9 * time.Second} {
			time.Sleep(pause)
			if _, err := target.Send(t.Context(), [][]byte{[]byte("{}")}); err != nil {
				t.Fatal(err)
			}
		}
		if _, settled, _ := target.Settle(t.Context()); settled {
			t.Error("the records were settled")
		}
	})
}

// TestBusyServer: a server that takes seconds to close still confirms the records.
func TestBusyServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, p := newFront(t), newFixture(t)
		f.handle.Store(new(func(conn *tls.Conn) {
			_, _ = io.Copy(io.Discard, conn)
			time.Sleep(3 * time.Second)
		}))
		s := p.start(t, f.target(false))
		p.write(t, 5)
		time.Sleep(time.Minute)
		if got := s.Status(); got.Records != 0 || got.Err != nil {
			t.Errorf("got %+v, want no lag", got)
		}
	})
}

// TestAwaitedRefusal: no call is answered while the server refuses the node after the handshake.
func TestAwaitedRefusal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, p := newFront(t), newFixture(t)
		f.dropAfter(200 * time.Millisecond)
		l := p.startAwaited(t, f.target(true))
		for range 200 {
			if err := l.Append(t.Context(), record(1, "111122223333", "us-east-1")); !errors.Is(err, delivery.ErrNotSent) {
				t.Fatalf("got %v, want %v", err, delivery.ErrNotSent)
			}
			time.Sleep(150 * time.Millisecond)
		}
		f.handle.Store(nil)
		time.Sleep(20 * time.Second)
		if err := l.Append(t.Context(), record(2, "111122223333", "us-east-1")); err != nil {
			t.Errorf("after the server accepts the node: %v", err)
		}
		synctest.Wait()
		wantAll(t, f.ids(), 2)
	})
}

// TestAwaitedWithoutDelay: changing connections delays no call and repeats no record, also after the
// server has closed an idle one. No session is resumed.
func TestAwaitedWithoutDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, p := newFront(t), newFixture(t)
		f.dropAfter(30 * time.Second)
		l := p.startAwaited(t, f.target(true))
		synctest.Wait()
		f.handle.Store(nil)
		time.Sleep(time.Minute)
		for range 150 {
			p.n++
			began := time.Now()
			if err := l.Append(t.Context(), record(p.n, "111122223333", "us-east-1")); err != nil || time.Since(began) > 0 {
				t.Fatalf("record %d: %v after %v", p.n, err, time.Since(began))
			}
			time.Sleep(300 * time.Millisecond)
		}
		if got := l.Targets[0].Status(); got.Age > 13*time.Second || got.Err != nil {
			t.Errorf("got %+v", got)
		}
		stop(l.Targets[0], 5*time.Second)
		wantAll(t, f.ids(), p.n)
		text, err := os.ReadFile(filepath.Join(p.dir, "sent"))
		if err != nil || !strings.HasPrefix(string(text), `{"seq":150,`) || f.count() != p.n || f.resumed.Load() {
			t.Errorf("the place is %s, %v; %d messages; a session was resumed: %t", text, err, f.count(), f.resumed.Load())
		}
	})
}

// TestLongMessage: a message of more than 200,000 bytes ends with a line feed within its length, and
// no shorter one does.
func TestLongMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFront(t)
		target := f.target(false)
		defer target.Close()
		const header = len("<110>1 - kms1 kmsd - audit - ")
		line := func(size int) []byte { return []byte(`{"a":"` + strings.Repeat("x", size-header-8) + `"}`) }
		if _, err := target.Send(t.Context(), [][]byte{line(200_000), line(200_001), line(100)}); err != nil {
			t.Fatal(err)
		}
		if _, settled, err := target.Settle(t.Context()); !settled || f.count() != 3 {
			t.Fatalf("%d messages: %v", f.count(), err)
		}
		for i, want := range []int{200_000, 200_002, 100} {
			if got := f.messages[i]; len(got) != want || strings.HasSuffix(got, "\n") != (i == 1) {
				t.Errorf("message %d has %d bytes and ends with %q", i, len(got), got[len(got)-3:])
			}
		}
	})
}
