package cluster_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
)

// BenchmarkView measures the per-request cost of proving freshness: one read of the boot clock, and
// the view itself.
func BenchmarkView(b *testing.B) {
	dir := filepath.Join(b.TempDir(), "node")
	s := seal.NewMemory()
	_, err := cluster.Init(b.Context(), cluster.InitConfig{Nodes: []cluster.InitNode{{DataDir: dir, Seal: s}}, Now: time.Now(), Genesis: genesis})
	if err != nil {
		b.Fatal(err)
	}
	n, err := cluster.Open(b.Context(), cluster.Config{
		DataDir: dir, Seal: s, ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Resolve: func(string) (string, bool) { return "", false },
	})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close(b.Context())
	n.Serve(cluster.Handlers{})
	for n.Ready() != nil {
		if _, err := n.View(b.Context()); err == nil {
			break
		}
	}
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := n.View(b.Context()); err != nil {
				b.Error(err)
			}
		}
	})
}

// BenchmarkBeat measures the total cost, across three nodes, of one round of lease heartbeats and
// their replies. An idle cluster runs four rounds per second.
func BenchmarkBeat(b *testing.B) {
	beats := make(chan struct{}, 1)
	c := newLoopbackCluster(b, 3, func(_ int, cfg *cluster.Config) {
		cfg.Logger = slog.New(slog.DiscardHandler)
		cfg.SetHeartbeatHook(func(context.Context) {
			select {
			case beats <- struct{}{}:
			default:
			}
		})
	})
	c.ready()
	lead := c.nodes[c.leader()]
	var before, after syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &before); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		lead.Kick()
		<-beats
		<-beats
	}
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &after); err != nil {
		b.Fatal(err)
	}
	used := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
	b.ReportMetric(float64(used)/float64(b.N), "cpu-ns/op")
}
