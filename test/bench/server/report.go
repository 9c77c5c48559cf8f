package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// A report measures the main figures of docs/design/performance.md. It prints a row for each server
// as it goes, and the ratios at the end.
type report struct {
	*plan
	kmsd        program
	noCopies    program
	vaultName   string
	vaultClient string   // path of test/bench/vaultclient's binary
	head        string   // of the table that is being printed
	summary     []string // table rows
}

// A part is a group of figures that -report can select.
type part struct {
	name    string
	rounds  int // unless -rounds is given
	measure func(*report, context.Context) error
}

var parts = []part{
	{"floor", 9, (*report).besideFloor},
	{"vault", 5, (*report).besideVault},
	{"flood", 5, (*report).underFlood},
	{"write-flood", 3, (*report).underWriteFlood},
	{"invalid", 9, (*report).besideInvalid},
	{"clients", 9, (*report).compareClients},
	{"nodes", 9, (*report).compareClusters},
	{"disk", 1, (*report).measureDisk},
	{"writes", 9, (*report).besideEtcd},
}

func partNames() (names []string) {
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

// parseParts reads "all", or names separated by commas.
func parseParts(list string) ([]string, error) {
	if list == "all" {
		return partNames(), nil
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(partNames(), name) {
			return nil, fmt.Errorf("%q is none of all, %s", name, strings.Join(partNames(), ", "))
		}
	}
	return names, nil
}

func (p *plan) printReport(ctx context.Context) error {
	r, began := &report{plan: p}, time.Now()
	if err := r.findPrograms(ctx); err != nil {
		return err
	}
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} { // every server runs with its defaults
		_ = os.Unsetenv(name)
	}
	debug.SetGCPercent(100) // and so does every client
	fmt.Printf("%d CPUs, %s, rounds of %v\n", runtime.NumCPU(), runtime.Version(), p.time)
	err := r.measureParts(ctx)
	if r.summary != nil {
		r.beginTable(summaryHead)
		fmt.Println(strings.Join(r.summary, "\n"))
	}
	fmt.Printf("\nThe report took %v.\n", time.Since(began).Round(time.Second))
	return err
}

// beginTable prints a table's head, unless that table is already being printed.
func (r *report) beginTable(head string) {
	if r.head != head {
		fmt.Printf("\n%s\n", head)
	}
	r.head = head
}

func (r *report) wants(part string) bool { return slices.Contains(r.parts, part) }

// findPrograms builds or checks every program that the parts need, so that none fails late for lack
// of one.
func (r *report) findPrograms(ctx context.Context) (err error) {
	if r.wants("vault") {
		if err := r.findVault(ctx); err != nil {
			return err
		}
	}
	if r.before != "" {
		if _, err := os.Stat(r.before); err != nil {
			return err
		}
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	r.kmsd = r.programs[len(r.programs)-1]
	if r.wants("nodes") {
		if r.noCopies, err = noCopies.build(ctx, r.dir, ""); err != nil {
			return err
		}
	}
	if r.wants("writes") && r.etcd == "" {
		r.etcd, err = buildEtcd(ctx, r.dir)
	}
	return err
}

// measureParts continues after a part has failed, so that the others' figures are not lost.
func (r *report) measureParts(ctx context.Context) (failed error) {
	rounds := r.rounds
	for _, p := range parts {
		if !r.wants(p.name) || ctx.Err() != nil {
			continue
		}
		r.rounds = cmp.Or(rounds, p.rounds)
		if err := p.measure(r, ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", p.name, err))
		}
	}
	return failed
}

// measureRows measures a workload and prints its rows.
func (r *report) measureRows(ctx context.Context, w work, starters ...starter) ([]row, error) {
	rows, err := r.measure(ctx, w, starters...)
	r.beginTable(tableHead)
	printRows(rows)
	return rows, err
}

const summaryHead = "| figure | median | middle half of the rounds | all rounds together |\n|---|---|---|---|"

// addRatio adds a quantity of one row, divided by that of another, to the summary.
func (r *report) addRatio(name string, of quantity, measured, base row) {
	ratios := measured.against(base, of)
	low, high := ratios.middleHalf()
	r.summary = append(r.summary, fmt.Sprintf("| %s | %.2f | %.2f to %.2f | %.2f |",
		name, ratios.median(), low, high, of(measured.total())/of(base.total())))
}

// addTotal adds a figure that has no rounds to the summary.
func (r *report) addTotal(name, format string, value float64) {
	r.summary = append(r.summary, fmt.Sprintf("| %s | | | "+format+" |", name, value))
}
