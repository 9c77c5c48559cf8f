//go:build slow

package lease_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A mutant is a deliberate bug in the protocol or in the simulator's use of it, given as text
// replacements in the sources. The simulator must detect every mutant, or its passing runs prove
// nothing.
type mutant struct {
	name string
	// by is the test that finds it.
	by      string
	changes []change
}

type change struct{ file, old, new string }

const (
	random   = "TestNoNodeServesAnOldState/^"
	scripted = "TestHistories/^"
)

var mutants = []mutant{
	{"a new leader does not wait", random + "three$", []change{
		{"terms.go", "l.clean = l.clean || l.answered() || now.Boot > l.end()", "l.clean = true"}}},
	{"a quorum counts from the receipt of answers", random + "three$", []change{
		{"leader.go", "= p.sent, now.Boot, true, true, r", "= now, now.Boot, true, true, r"}}},
	{"leases have their full length however old the quorum is", random + "five$", []change{
		{"leader.go", "now.Boot >= since+Length-Margin", "now.Boot < since"},
		{"leader.go", "length := Length - max(0, p.heard-since)", "length := Length"}}},
	{"leases do not demand an index", random + "three$", []change{
		{"leader.go", "Length: length, Index: l.applied}", "Length: length}"}}},
	{"there is no margin", random + "three$", []change{
		{"beat.go", "Margin = Length / 10", "Margin = 0 * Length"}}},
	{"clocks differ by more than the margin bears", random + "three$", []change{
		{"sim_test.go", "const drift = 0.095", "const drift = 0.15"}}},
	{"a lease counts from its receipt", random + "three$", []change{
		{"node.go", "b.Grant.Asked.Boot + b.Grant.Length", "now.Boot + b.Grant.Length"}}},
	{"leases of earlier terms are kept", random + "three$", []change{
		{"node.go", "n.term, n.leases = term, Leases{}", "n.term = term"}}},
	{"writes do not wait for leases", random + "three$", []change{
		{"writes.go", "return h.p.index >= index ||", "return true ||"}}},
	{"writes wait a moment only", random + "three$", []change{
		{"wait.go", "return end }", "return min(end, now+Hold) }"},
		{"wait.go", "end, _ time.Duration", "end, now time.Duration"}}},
	{"reads do not wait for stable", random + "three$", []change{
		{"sim_test.go", "if uint64(n.applied) > n.lease.Stable() {", "if false {"}}},
	{"a process takes its predecessor's leases", random + "three$", []change{
		{"node.go", " && b.Grant.Inc == n.inc", ""}}},
	{"members change while earlier leases last", scripted + "early-removal$", []change{
		{"simlead_test.go", " || !n.led.Clean(n.reading())", ""},
		{"members.go", "if !l.Clean(now) {", "if false {"}}},
	{"members change while earlier leases last, at random", random + "three$", []change{
		{"simlead_test.go", " || !n.led.Clean(n.reading())", ""},
		{"members.go", "if !l.Clean(now) {", "if false {"}}},
	{"revoked leases are taken when they come late", random + "three$", []change{
		{"node.go", " && !(n.revoked == term && b.Round <= n.revokedRound)", ""}}},
	{"the reply has the term of its end", random + "three$", []change{
		{"simlead_test.go", "now := n.reading()\n\t\tr.Now", "now := n.reading()\n\t\tr.Term = uint64(n.term)\n\t\tr.Now"}}},
	{"the margin is a part of the lease, not of its length", scripted + "scaled-margin$", []change{
		{"node.go", "b.Grant.Asked.Boot + b.Grant.Length - Margin", "b.Grant.Asked.Boot + b.Grant.Length*9/10"}}},
	{"the margin is a part of the lease, at random", random + "five-fixed-churn$", []change{
		{"node.go", "b.Grant.Asked.Boot + b.Grant.Length - Margin", "b.Grant.Asked.Boot + b.Grant.Length*9/10"}}},
	{"a restart forgets what was confirmed", scripted + "restart$", []change{
		{"node.go", "&Node{inc: inc, older: now.Boot}", "&Node{inc: inc}"}}},
	{"a restart forgets what was confirmed, at random", random + "three$", []change{
		{"node.go", "&Node{inc: inc, older: now.Boot}", "&Node{inc: inc}"}}},
	{"a new leader asks one voter too few", random + "three$", []change{
		{"terms.go", "majority := voters/2 + 1", "majority := voters/2"}}},
	{"a new leader asks one voter too few, of five", random + "five$", []change{
		{"terms.go", "majority := voters/2 + 1", "majority := voters/2"}}},
	{"the first voter that is done with the past decides", random + "three$", []change{
		{"terms.go", "before[majority-1]", "before[0]"}}},
	{"a new leader leaves the margin out", random + "three$", []change{
		{"terms.go", "last + Length + Margin", "last + Length"}}},
	{"a confirmation's age counts from the question", scripted + "slow-answer$", []change{
		{"leader.go", "l.pastOf(r, now.Boot)", "l.pastOf(r, p.sent.Boot)"}}},
	{"a leader's own part in its quorum is forgotten", random + "three$", []change{
		{"leader.go", "\tl.node.confirm(l.term, \"\", now)\n", ""}}},
	{"a new term clears what was confirmed before", random + "three$", []change{
		{"confirmations.go", "\t\tn.previous = n.last\n", "\t\tn.older, n.previous = 0, confirmation{}\n"}}},
	{"non-voters are asked, too", random + "three$", []change{
		{"terms.go", "\t\t\tif p.known {", "\t\t}\n\t\t{\n\t\t\tif p.known {"}}},
	{"a Beat of a term that Raft does not know counts", random + "five-fixed-churn$", []change{
		{"node.go", "if b.Term != term || !leads {", "if b.Term < term || !leads {"}}},
	{"answers of another term count", scripted + "old-term$", []change{
		{"leader.go", "	if p == nil || r.Term != l.term ||", "	if p != nil && r.Term != l.term {\n\t\tp.note(l.pastOf(r, now.Boot))\n\t}\n\tif p == nil || r.Term != l.term ||"}}},
	{"confirmations are noted when the reply leaves", random + "five-fixed-churn$", []change{
		{"node.go", "\tn.confirm(term, b.From, now)\n\tn.stable", "\tn.stable"},
		{"node.go", "func (n *Node) Learn(", "func (n *Node) Late(term uint64, now Reading) { n.confirm(term, \"\", now) }\n\nfunc (n *Node) Learn("},
		{"simlead_test.go", "n.s.send(heartbeatChan, n.id, from.id, func() {\n", "if uint64(n.term) == b.Term {\n\t\t\tn.lease.Late(b.Term, now)\n\t\t}\n\t\tn.s.send(heartbeatChan, n.id, from.id, func() {\n"}}},
	{"a new configuration is no confirmation", scripted + "new-configuration$", []change{
		{"confirmations.go", "{ n.older = now.Boot }", "{}"}}},
	{"a leader serves ReadIndex without a quorum", random + "three-off$", []change{
		{"leader.go", "l.Quorum().Boot >= asked.Boot", "true"}}},
	{"a stopped member is done with earlier terms", scripted + "late-goodbye$", []change{
		{"leader.go", "p.done = p.done || term >= l.term", "p.done = true"}}},
	{"the leader's own lease is long, but the wait for it is short", random + "three$", []change{
		{"leader.go", "since.Boot + leaderLength - leaderMargin", "since.Boot + Length - Margin"}}},
	{"the leader's own lease has no margin", random + "three$", []change{
		{"beat.go", "leaderMargin = leaderLength / 10", "leaderMargin = 0 * Length"}}},
	{"the wait is short whoever is silent", random + "three$", []change{
		{"terms.go", "!p.done && id != l.prior.leader", "!p.done && id == \"\""}}},
	{"the last leader holds no lease of another term", random + "three-churn$", []change{
		{"terms.go", "others+Length+Margin", "others"}}},
	{"all voters confirmed the same term last", random + "three-churn$", []change{
		{"terms.go", "r.Prior != l.prior.term", "false"}}},
	{"a member that is removed keeps its leases", random + "three$", []change{
		{"members.go", "if p := l.peers[id]; p != nil && p.until != 0 {", "if p := l.peers[id]; p != nil && false {"}}},
}

// TestMutantsAreFound builds the simulator with each bug and lets it find it. By default it
// builds a sample, and checks only that the other mutants still apply to the sources.
func TestMutantsAreFound(t *testing.T) {
	t.Parallel()
	for _, m := range mutants {
		m.overlay(t)
	}
	for _, m := range sweep.Sample(t, mutants, 8) {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			program := filepath.Join(t.TempDir(), "mutant")
			build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", m.overlay(t), "-o", program, ".")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("building: %v\n%s", err, out)
			}
			run := exec.Command(program, "-test.run", "^"+m.by)
			run.Env = append(os.Environ(), "KMSD_TEST_SEED=1", "KMSD_TEST_SEEDS=1000") // these seeds find every mutant
			out, err := run.CombinedOutput()
			found := strings.Index(string(out), "serves version")
			if err == nil || found < 0 {
				t.Fatalf("the bug was not found: %v\n%s", err, out)
			}
			line, _, _ := strings.Cut(string(out[found-min(found, 60):]), "\n")
			t.Log(line)
		})
	}
}

// overlay writes the modified sources and returns the overlay file that makes the compiler use
// them.
func (m mutant) overlay(t *testing.T) string {
	t.Helper()
	dir, texts := t.TempDir(), map[string]string{}
	for _, c := range m.changes {
		text, ok := texts[c.file]
		if !ok {
			source, err := os.ReadFile(c.file)
			if err != nil {
				t.Fatal(err)
			}
			text = string(source)
		}
		if n := strings.Count(text, c.old); n != 1 {
			t.Fatalf("%s has %q %d times, want once", c.file, c.old, n)
		}
		texts[c.file] = strings.Replace(text, c.old, c.new, 1)
	}
	replace := map[string]string{}
	for file, text := range texts {
		path, err := filepath.Abs(file)
		if err != nil {
			t.Fatal(err)
		}
		replace[path] = filepath.Join(dir, file)
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	config, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, config, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
