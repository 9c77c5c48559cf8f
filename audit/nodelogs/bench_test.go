package nodelogs_test

import (
	"fmt"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// BenchmarkCopying measures what it costs the node that answered a call to replicate its record to
// all other members, excluding the network.
func BenchmarkCopying(b *testing.B) {
	const records = 20_000
	dir := b.TempDir()
	own, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		b.Fatal(err)
	}
	defer own.Close()
	for i := range records {
		if err := own.Append(b.Context(), encrypt(i)); err != nil {
			b.Fatal(err)
		}
	}
	copies, err := nodelogs.Open(nodelogs.Config{Own: own, Dir: dir, Self: id("a"), Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer copies.Close()
	b.ReportAllocs()
	sent, began := 0, cpuTime(b)
	for b.Loop() {
		n, err := copies.ReadAll()
		if err != nil {
			b.Fatal(err)
		}
		sent += n
	}
	b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N*records), "cpu-ns/record")
	b.ReportMetric(float64(sent)/float64(b.N*records), "sent-B/record")
}

// cpuTime returns the CPU time that this process has used, regardless of other load.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// encrypt is the record of an Encrypt call as a node writes it.
func encrypt(i int) *audit.Record {
	r := &audit.Record{
		EventID: fmt.Sprintf("e158beb4-%04x-4000-8000-%012x", i%9973, i*7919), EventName: "Encrypt", EventSource: "kms.amazonaws.com",
		Region: "us-east-1", Time: time.Now().UnixMilli(), RequestID: fmt.Sprintf("4e5d4b1c-%04x-4000-8000-%012x", i%9901, i*104729), ReadOnly: true,
		Source: awstypes.Source{IP: "10.0.0.7", UserAgent: "aws-sdk-go-v2/1.48.0 os/linux lang/go#1.26.4 md/GOOS#linux md/GOARCH#amd64 api/kms#1.62.5 m/E,i"},
		Principal: awstypes.Principal{
			Type: awstypes.PrincipalUser, Account: "123456789012", ARN: "arn:aws:iam::123456789012:user/orders", UniqueID: "AIDA432SBN6N24H6XEL5A", AccessKeyID: "AKIA432SBN6N24H6XEL5",
		},
	}
	r.RequestParameters.String("keyId", "alias/orders")
	r.RequestParameters.String("encryptionAlgorithm", "SYMMETRIC_DEFAULT")
	r.RequestParameters.Map("encryptionContext", map[string]string{"app": "orders"})
	return r
}
