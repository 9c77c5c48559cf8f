package commandtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// prometheusLabels are labels and values that Prometheus adds to what a node exposes.
const prometheusLabels = "`instance` `job` `le` `alertname` `alertstate` firing Kmsd.+"

var (
	metricName      = regexp.MustCompile(`\b(?:kmsd|process|go)_\w+`)
	labelLists      = regexp.MustCompile(`\b(?:by|without|on|ignoring|group_left|group_right) \(([^)]*)\)`)
	labelMatch      = regexp.MustCompile(`(\w+)\s*(?:=~|!~|!=|=)\s*"([^"]*)"`)
	histogramSuffix = regexp.MustCompile(`_(?:bucket|sum|count)$`)
)

// exposedMetrics maps the name of each metric that a node exposes to a text that lists its labels. The
// tests of docs/reference/metrics.md and the TestOffered tests compare these with a real node.
func exposedMetrics(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for name, details := range keptFacts(t, "metrics") {
		all[name] = strings.Join(details, " ")
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `(kmsd_\\w+)` .*$").FindAllStringSubmatch(manual.Read(t, manual.Metrics), -1) {
		all[row[1]] = row[0]
	}
	return all
}

// wantExposed checks that a query uses only existing metrics, labels and label values. It returns a
// superset of the labels of the query's result.
func wantExposed(t *testing.T, where, query string, exposed map[string]string) string {
	t.Helper()
	labels := prometheusLabels
	for _, name := range metricName.FindAllString(query, -1) {
		text, ok := exposed[name]
		if histogram := histogramSuffix.ReplaceAllString(name, ""); !ok {
			text, ok = exposed[histogram]
			ok = ok && strings.Contains(text, "histogram")
		}
		if !ok {
			t.Errorf("%s uses %s, which is not a metric", where, name)
		}
		labels += text
	}
	named := []string{}
	for _, list := range labelLists.FindAllStringSubmatch(query, -1) {
		named = append(named, strings.FieldsFunc(list[1], func(r rune) bool { return r == ',' || r == ' ' })...)
	}
	values := manual.Read(t, manual.Metrics) + manual.Read(t, manual.Warnings) + prometheusLabels
	for _, match := range labelMatch.FindAllStringSubmatch(query, -1) {
		named = append(named, match[1])
		for value := range strings.SplitSeq(match[2], "|") {
			if !strings.HasPrefix(value, "$") && !slices.Contains(awstypes.Codes(), value) && !strings.Contains(values, value) {
				t.Errorf("%s uses %s=%q, which is nowhere in the manual", where, match[1], value)
			}
		}
	}
	wantLabels(t, where, labels, named...)
	return labels
}

// wantLabels checks that all named labels are among those that wantExposed returned.
func wantLabels(t *testing.T, where, labels string, named ...string) {
	t.Helper()
	for _, label := range named {
		if !strings.Contains(labels, "`"+label+"`") {
			t.Errorf("%s uses the label %s, which its metrics do not have", where, label)
		}
	}
}
