package commandtest

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/test/manual"
)

// TestMetricsDocument compares docs/reference/metrics.md with the metrics that a node registers.
func TestMetricsDocument(t *testing.T) {
	t.Parallel()
	_, registry := openOffered(t)
	// Gossip begins a moment after the node is ready, and registers this one last.
	until(t, "gossip to start", func() bool { return registry.facts(t)["kmsd_gossip_streams_total"] != nil })
	known, help := registry.facts(t), map[string]string{}
	descriptions := make(chan *prometheus.Desc, 1000)
	registry.Describe(descriptions)
	close(descriptions)
	for d := range descriptions {
		if m := regexp.MustCompile(`fqName: "(kmsd_\w+)", help: "(.*?)"(?:, unit: "\w*")?, constLabels`).FindStringSubmatch(d.String()); m != nil {
			help[m[1]] = m[2]
		}
	}
	table := "| metric | type | labels | description |\n|---|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(help)) {
		kind, labels := "", []string{}
		for _, detail := range known[name] {
			if label, isLabel := strings.CutPrefix(detail, "label "); isLabel {
				label, _, _ = strings.Cut(label, "=")
				labels = append(labels, "`"+label+"`")
			} else {
				kind = detail
			}
		}
		table += "| `" + name + "` | " + kind + " | " + strings.Join(slices.Compact(labels), ", ") + " | " + help[name] + " |\n"
	}
	wantGenerated(t, manual.Metrics, "the metrics", table)
}
