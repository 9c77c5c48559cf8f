// Aged measures what a year of use costs a node. It builds the age synthetically, runs kmsd on it on
// loopback, and prints a Markdown table. "make bench-aged" runs it. It needs Linux.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
)

// A row is one workload. Each has a file of its own.
type row struct {
	name string
	// measure describes the workload at the trial's size, and what it cost.
	measure func(ctx context.Context, t *trial) (workload string, result string, err error)
	// fullOnly is set if a smaller size would tell nothing.
	fullOnly bool
}

var rows = []row{
	{name: "crash", measure: measureCrash},
	{name: "audit", measure: measureAudit},
	{name: "reread", measure: measureReread, fullOnly: true},
	{name: "grants", measure: measureGrants},
	{name: "replay", measure: measureReplay},
	{name: "keyreport", measure: measureKeyReport},
	{name: "disk", measure: measureDisk, fullOnly: true},
}

// divisors holds the sizes by name.
var divisors = map[string]int{"tenth": 10, "full": 1}

func main() {
	program := flag.String("kmsd", "bin/kmsd", "the program to measure")
	selected := flag.String("rows", ".", "a regular expression that selects rows by name")
	sizes := flag.String("sizes", "tenth,full", "the sizes to measure")
	parent := flag.String("dir", "", "where to make the nodes' directories, which are removed at the end; default: the system's")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *program, *parent, *selected, strings.Split(*sizes, ","))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "aged:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, program, parent, selected string, sizes []string) error {
	chosen, err := selectRows(selected)
	if err != nil {
		return err
	}
	fmt.Print("The nodes' age is synthetic: see test/bench/README.md. Times are the nodes' CPU time.\n\n")
	fmt.Println("| row | size | workload | result |\n|---|---|---|---|")
	for _, size := range sizes {
		if divisors[size] == 0 {
			return fmt.Errorf("the size %q is neither tenth nor full", size)
		}
		for _, r := range chosen {
			t := &trial{program: program, divisor: divisors[size]}
			if r.fullOnly && t.divisor > 1 {
				continue
			}
			workload, result, err := t.run(ctx, parent, r)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", r.name, size, err)
			}
			fmt.Printf("| %s | %s | %s | %s |\n", r.name, size, workload, result)
		}
	}
	return nil
}

func selectRows(selected string) (chosen []row, err error) {
	pattern, err := regexp.Compile(selected)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if pattern.MatchString(r.name) {
			chosen = append(chosen, r)
		}
	}
	if chosen == nil {
		return nil, errors.New("no row has such a name")
	}
	return chosen, nil
}
