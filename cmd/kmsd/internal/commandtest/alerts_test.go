package commandtest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// TestAlerts checks that the alert rules use only existing metrics and labels, that each one says
// what is wrong and what to do, and that each has a promtool test.
func TestAlerts(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../../deploy/prometheus/kmsd.rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.UnmarshalWithOptions(text, &file, yaml.Strict()); err != nil || len(file.Groups) != 1 || len(file.Groups[0].Rules) < 10 {
		t.Fatalf("got %+v, %v", file, err)
	}
	tests, err := os.ReadFile("../../../../deploy/prometheus/kmsd.rules.test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	exposed := exposedMetrics(t)
	for _, rule := range file.Groups[0].Rules {
		labels := wantExposed(t, rule.Alert, rule.Expr, exposed)
		for _, label := range regexp.MustCompile(`\$labels\.(\w+)`).FindAllStringSubmatch(rule.Annotations["summary"], -1) {
			wantLabels(t, rule.Alert, labels, label[1])
		}
		if rule.Annotations["summary"] == "" || rule.Annotations["description"] == "" || rule.Labels["severity"] == "" {
			t.Errorf("%s lacks a summary, a description or a severity", rule.Alert)
		}
		if !strings.Contains(string(tests), `exp_samples: [{ labels: '{alertname="`+rule.Alert+`"`) {
			t.Errorf("%s fires in none of promtool's tests", rule.Alert)
		}
	}
}
