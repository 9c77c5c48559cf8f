package delivery_test

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/audit/store"
)

// discard is a store that keeps nothing.
type discard struct{}

func (discard) Put(context.Context, string, []byte, map[string]string) error { return nil }
func (discard) Locate(name string) (string, string)                          { return "audits", name }

// BenchmarkTargets sends a log of 20,000 records and reports the CPU time per record, which is
// spent outside the call.
func BenchmarkTargets(b *testing.B) {
	const records = 20_000
	dir := b.TempDir()
	l, err := store.Open(store.Config{Dir: filepath.Join(dir, "audit")})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	for i := range records {
		r := record(i, "111122223333", "us-east-1")
		r.RequestParameters.Map("encryptionContext", map[string]string{"app": "orders", "table": "customers"})
		r.Source.UserAgent = "aws-sdk-go-v2/1.48.0 os/linux lang/go#1.26 md/GOOS#linux md/GOARCH#amd64 api/kms#1.62.5"
		if err := l.Append(b.Context(), r); err != nil {
			b.Fatal(err)
		}
	}
	server := newServer(b, false)
	for name, target := range map[string]delivery.Target{
		"syslog": delivery.NewSyslog(delivery.SyslogConfig{Address: server.listener.Addr().String(), CA: server.ca, Now: time.Now}),
		"stdout": delivery.NewStream(io.Discard, time.Now),
		"bucket": delivery.NewBucket(delivery.BucketConfig{Store: discard{}, Now: time.Now, Account: func() (string, bool) { return "999999999999", true }}),
	} {
		b.Run(name, func(b *testing.B) {
			before := cpuTime(b)
			for b.Loop() {
				s, err := delivery.Start(delivery.Config{
					Name: name, Log: l, Dir: filepath.Join(dir, "audit"), File: filepath.Join(b.TempDir(), "sent"), Target: target, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
				})
				if err != nil {
					b.Fatal(err)
				}
				stop(s, time.Minute)
			}
			b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N)/records, "cpu-ns/record")
		})
	}
}

// cpuTime returns the CPU time that this process has used.
func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
