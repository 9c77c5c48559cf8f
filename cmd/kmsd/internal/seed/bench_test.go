package seed

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server"
)

// BenchmarkSeed reads and applies files of two sizes. The time per entry should be the same.
func BenchmarkSeed(b *testing.B) {
	for _, entries := range []int{900, 9000} {
		var keys, secrets, parameters strings.Builder
		for i := range entries / 3 {
			fmt.Fprintf(&keys, "- alias: k%d\n", i)
			fmt.Fprintf(&secrets, "- {name: s%d, value: v}\n", i)
			fmt.Fprintf(&parameters, "- {name: p%d, value: v, key: k%[1]d}\n", i)
		}
		text := fmt.Appendf(nil, "keys:\n%ssecrets:\n%sparameters:\n%s", &keys, &secrets, &parameters)
		b.Run(fmt.Sprint(entries), func(b *testing.B) {
			for b.Loop() {
				seedCluster(b, text)
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*entries), "µs/entry")
		})
	}
}

func seedCluster(b *testing.B, text []byte) {
	b.StopTimer()
	presets := new(Presets)
	cfg := &server.DevConfig{Nodes: 1, Listen: "127.0.0.1:0", Account: "123456789012", Preset: presets.Find}
	c, err := server.StartDev(b.Context(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	b.StartTimer()
	file, err := parse(text, cfg.Account, "us-east-1")
	if err == nil {
		err = file.Apply(b.Context(), Config{
			Endpoint: c.Endpoint(0), AccessKeyID: c.Root.ID, SecretAccessKey: c.Root.Secret,
			Dial: new(net.Dialer).DialContext, Presets: presets, State: c.Nodes[0].Cluster().State,
		})
	}
	b.StopTimer()
	if err := errors.Join(err, c.Stop(b.Context())); err != nil {
		b.Fatal(err)
	}
	b.StartTimer()
}
