package clients_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// TestRsyslog sends records to a server that is killed and restarted. Every record must eventually
// arrive complete, in the correct RFC 5424 fields.
func TestRsyslog(t *testing.T) {
	t.Parallel()
	server, dir := startRsyslog(t), t.TempDir()
	l, err := store.Open(store.Config{Dir: filepath.Join(dir, "audit")})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s, err := delivery.Start(delivery.Config{
		Name: "syslog", Log: l, Dir: filepath.Join(dir, "audit"), File: filepath.Join(dir, "sent"), Now: time.Now, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Target: delivery.NewSyslog(delivery.SyslogConfig{Address: server.address, CA: server.ca, Host: "kms1", Now: time.Now}),
	})
	if err != nil {
		t.Fatal(err)
	}
	const records = 3000
	for i := range records {
		r := &audit.Record{
			EventID: "event-" + strconv.Itoa(i), EventName: "Decrypt", EventSource: audit.SourceKMS, Region: "us-east-1", Time: time.Now().UnixMilli(),
			Principal: awstypes.Principal{Type: awstypes.PrincipalRoot, Account: "111122223333", ARN: awstypes.RootARN("111122223333")},
		}
		if i == records-5 {
			lengthen(r)
		}
		if err := l.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if i%1000 == 500 {
			await(t, "a record of this life", func() bool { return len(server.messages()) > i*100 })
			server.kill()
			server.start(t)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	await(t, "the last record", func() bool { return strings.Contains(server.messages(), `"event-`+strconv.Itoa(records-1)+`"`) })
	s.Stop(ctx)
	if place, err := os.ReadFile(filepath.Join(dir, "sent")); err != nil || !strings.HasPrefix(string(place), `{"seq":`+strconv.Itoa(records)+",") {
		t.Errorf("the server has not confirmed all of them: %s, %v", place, err)
	}
	form := regexp.MustCompile(`(?m)^audit\.info \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ kms1 kmsd audit \{.*"eventID":"event-(\d+)".*\}\}$`)
	got := map[string]bool{}
	await(t, "everything in the file", func() bool {
		for _, m := range form.FindAllStringSubmatch(server.messages(), -1) {
			got[m[1]] = true
		}
		return len(got) == records
	})
}

// lengthen makes a record longer than the 200,000 bytes up to which rsyslog counts octets by
// default.
func lengthen(r *audit.Record) {
	r.RequestParameters.String("long", strings.Repeat("x", 101_000))
	r.ResponseElements.String("long", strings.Repeat("x", 101_000))
}

// awaitListener waits until the server takes connections.
func (s *rsyslog) awaitListener(t *testing.T) {
	t.Helper()
	await(t, "rsyslog", func() bool {
		conn, err := net.Dial("tcp", s.address)
		return err == nil && conn.Close() == nil
	})
}

// TestRsyslogLongRecord: with rsyslog's default maxFrameSize, the records behind a long one arrive
// as messages of their own.
func TestRsyslogLongRecord(t *testing.T) {
	t.Parallel()
	server := startRsyslogWith(t, `"anon"`, "")
	server.awaitListener(t)
	var lines [][]byte
	for i := range 4 {
		r := &audit.Record{EventID: "event-" + strconv.Itoa(i), EventSource: audit.SourceKMS, Time: time.Now().UnixMilli()}
		if i == 1 {
			lengthen(r)
		}
		lines = append(lines, r.AppendJSON(nil))
	}
	target := delivery.NewSyslog(delivery.SyslogConfig{Address: server.address, CA: server.ca, Host: "kms1", Now: time.Now})
	defer target.Close()
	if _, err := target.Send(t.Context(), lines); err != nil {
		t.Fatal(err)
	}
	if _, settled, err := target.Settle(t.Context()); !settled {
		t.Fatal(err)
	}
	await(t, "the last record", func() bool { return strings.Contains(server.messages(), string(lines[3])+"\n") })
	var got []string
	for message := range strings.Lines(server.messages()) {
		var r struct{ EventID string }
		if at := strings.IndexByte(message, '{'); at >= 0 && json.Unmarshal([]byte(message[at:]), &r) == nil {
			got = append(got, r.EventID)
		}
	}
	if strings.Join(got, " ") != "event-0 event-1 event-2 event-3" {
		t.Errorf("the messages with one whole record are %q", got)
	}
}

// TestRsyslogRefuses: rsyslog checks the node's name only after the handshake.
func TestRsyslogRefuses(t *testing.T) {
	t.Parallel()
	server := startRsyslogWith(t, `"x509/name" permittedPeer=["another.example.com"]`, "")
	server.awaitListener(t)
	target := delivery.NewSyslog(delivery.SyslogConfig{
		Address: server.address, CA: server.ca, Cert: server.ca, Key: filepath.Join(server.dir, "key.pem"), Now: time.Now,
	})
	defer target.Close()
	if err := target.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "closed the connection") {
		t.Errorf("Check: got %v, want a closed connection", err)
	}
	_, _ = target.Send(t.Context(), [][]byte{[]byte("{}")}) // it may return before the refusal
	if _, settled, _ := target.Settle(t.Context()); settled {
		t.Error("a record was settled")
	}
}
