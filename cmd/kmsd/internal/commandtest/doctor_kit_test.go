package commandtest

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/doctorcmd"
	"github.com/kmsd/kmsd/server/doctor"
)

// probeReuse is how long nodes reuse the results of their tests (docs/operate/doctor.md).
const probeReuse = 5 * time.Second

// A diagnosis is the outcome of kmsd doctor --json.
type diagnosis struct {
	doctorcmd.Report
	result
	t *testing.T
	// lines has a line for each finding: LEVEL CHECK NODE: TEXT: DETAIL => FIX
	lines string
}

// doctor runs kmsd doctor, and checks what must hold for every run.
func (m *machine) doctor(args ...string) *diagnosis {
	m.t.Helper()
	d := &diagnosis{t: m.t, result: m.run(append([]string{"doctor", "--json"}, args...)...)}
	if err := json.Unmarshal([]byte(d.out), &d.Report); err != nil {
		m.t.Fatalf("%v: %+v", err, d.result)
	}
	for _, f := range d.Findings {
		d.lines += fmt.Sprintf("%s %s %s: %s: %s => %s\n", f.Level, f.Check, f.Node, f.Text, f.Detail, f.Fix)
		if (f.Level == doctor.OK) != (f.Fix == "") {
			m.t.Errorf("exactly the findings that are not ok need a fix: %+v", f)
		}
	}
	if d.Failed > 0 && d.code == cli.ExitOK {
		m.t.Errorf("the exit code is 0 after:\n%s", d.lines)
	}
	return d
}

func (n *testNode) examine(args ...string) *diagnosis {
	n.t.Helper()
	return n.doctor(append([]string{"--config", n.config}, args...)...)
}

func (d *diagnosis) has(pattern string) bool {
	return regexp.MustCompile("(?m)^" + pattern).MatchString(d.lines)
}

// want requires a finding that starts with each pattern.
func (d *diagnosis) want(patterns ...string) *diagnosis {
	d.t.Helper()
	for _, pattern := range patterns {
		if !d.has(pattern) {
			d.t.Errorf("no finding matches %q:\n%s", pattern, d.lines)
		}
	}
	return d
}

func (d *diagnosis) wantNone(patterns ...string) *diagnosis {
	d.t.Helper()
	for _, pattern := range patterns {
		if d.has(pattern) {
			d.t.Errorf("a finding matches %q:\n%s", pattern, d.lines)
		}
	}
	return d
}

func (d *diagnosis) wantCode(code int) *diagnosis {
	d.t.Helper()
	if d.code != code {
		d.t.Errorf("got the exit code %d, want %d: %s\n%s", d.code, code, d.err, d.lines)
	}
	return d
}

func mustWork(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDoctorFixesParse(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../doctorcmd/fixes.go")
	mustWork(t, err)
	for _, fix := range regexp.MustCompile(`"(?:sudo )?(kmsd [^"]+)"`).FindAllStringSubmatch(string(source), -1) {
		wantExamplesParse(t, "", strings.ReplaceAll(fix[1], "MEMBER", "kms1"))
	}
}
