package commandtest

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/test/kit/manual"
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
	table := "| metric | description |\n|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(help)) {
		table += "| " + metricCell(t, name, known[name]) + " | " + help[name] + " |\n"
	}
	wantGenerated(t, manual.Metrics, "the metrics", table)
}

// metricCell returns a metric's name with its labels. It marks histograms, and checks the page's
// rule that the name tells counters from gauges.
func metricCell(t *testing.T, name string, details []string) string {
	t.Helper()
	var kind string
	var labels []string
	for _, detail := range details {
		if label, isLabel := strings.CutPrefix(detail, "label "); isLabel {
			label, _, _ = strings.Cut(label, "=")
			labels = append(labels, "`"+label+"`")
		} else {
			kind = detail
		}
	}
	if (kind == "counter") != strings.HasSuffix(name, "_total") {
		t.Errorf("%s is a %s, but counters and no others must end in _total", name, kind)
	}
	cell := "`" + name + "`"
	if kind != "counter" && kind != "gauge" {
		cell += " (" + kind + ")"
	}
	if len(labels) > 0 {
		cell += " by " + strings.Join(slices.Compact(labels), ", ")
	}
	return cell
}
