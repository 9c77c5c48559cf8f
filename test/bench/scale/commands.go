package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
	"github.com/kmsd/kmsd/wire/admin"
)

// commandLines are measured in this order, as shell commands. $P is the customers' prefix, and $N the number of the run.
var commandLines = []string{
	"kmsd key create ${P}new$N",
	"kmsd complete -- key show prod/ | grep -q prod/pay/",
	"kmsd complete -- key show ${P}99 | grep -q ${P}99",
	"kmsd app create app$N --key $P --create-keys $P",
	"kmsd app show app0",
	"kmsd team create team$N --own team$N/",
	"kmsd team show pay",
	"kmsd key list",
	"kmsd key list --prefix $P",
}

const (
	// A row is repeated mostRuns times, or until the node has used enoughCPU, which it counts in steps of 10 ms.
	mostRuns, enoughCPU = 50, 4 * time.Second
	// disabledKeys is the size of the bulk job.
	disabledKeys = 5000
)

// A commandTable holds the node's CPU time for each job and state.
type commandTable struct {
	jobs  []string
	cells map[string][]string
}

// compareCommands prints what commands cost a node that has a key for each customer.
func compareCommands(ctx context.Context, program, dir string, sizes []string) error {
	t := commandTable{cells: map[string][]string{}}
	for _, size := range sizes {
		customers, err := strconv.Atoi(size)
		if err != nil || customers < compared {
			return fmt.Errorf("%q is no number of keys, %d at least", size, compared)
		}
		if err := t.addColumn(ctx, program, filepath.Join(dir, size), customers); err != nil {
			return fmt.Errorf("with %d keys: %w", customers, err)
		}
	}
	fmt.Printf("| the node's CPU time (ms) | %s |\n|---%s|\n", strings.Join(sizes, " | "), strings.Repeat("|---", len(sizes)))
	for _, job := range t.jobs {
		fmt.Printf("| %s | %s |\n", strings.ReplaceAll(job, "|", `\|`), strings.Join(t.cells[job], " | "))
	}
	return nil
}

func (t *commandTable) addColumn(ctx context.Context, program, dir string, customers int) (err error) {
	n, err := node.New(program, dir)
	if err != nil {
		return err
	}
	s := &shop{nodes: []*node.Node{n}}
	defer func() { err = errors.Join(err, s.stop(), os.RemoveAll(dir)) }()
	if err := s.found(ctx, customers); err != nil {
		return err
	}
	if _, err := n.Start(ctx); err != nil {
		return err
	}
	if err := shell(ctx, n, "kmsd team create pay --own prod/pay/", 0); err != nil {
		return err
	}
	search := &admin.ListKeyInventoryRequest{Search: new("tenants/99"), Sort: new("alias")}
	err = t.add(n, "a search in the console", mostRuns, func(int) error {
		_, err := n.Client.Admin.Do(ctx, admin.ListKeyInventory, search)
		return err
	})
	for _, line := range commandLines {
		if err == nil {
			err = t.add(n, "`"+line+"`", mostRuns, func(run int) error { return shell(ctx, n, line, run) })
		}
	}
	if err != nil {
		return err
	}
	return t.addBulkJob(ctx, n, s.customers[:min(disabledKeys, customers)], filepath.Join(dir, "keys"))
}

// addBulkJob disables the same keys with bare calls and with the command.
func (t *commandTable) addBulkJob(ctx context.Context, n *node.Node, customers []node.Customer, file string) error {
	var list strings.Builder
	for _, c := range customers {
		fmt.Fprintln(&list, c.KeyID)
	}
	if err := os.WriteFile(file, []byte(list.String()), 0o600); err != nil {
		return err
	}
	job := fmt.Sprintf("disabling up to %d keys with ", disabledKeys)
	return errors.Join(
		t.add(n, job+"bare calls", 1, func(int) error { return disableEach(n.Client.AsRoot(), customers) }),
		shell(ctx, n, "kmsd key enable - --yes <"+file, 0),
		t.add(n, job+"`kmsd key disable -`", 1, func(int) error {
			return shell(ctx, n, fmt.Sprintf("test $(kmsd key disable - --yes <%s | wc -l) -eq %d", file, len(customers)), 0)
		}),
	)
}

func disableEach(client *node.Client, customers []node.Customer) error {
	var callers sync.WaitGroup
	errs := make([]error, connections)
	for i := range errs {
		callers.Go(func() {
			for next := i; next < len(customers) && errs[i] == nil; next += connections {
				call, err := client.Sign("DisableKey", fmt.Sprintf(`{"KeyId":%q}`, customers[next].KeyID))
				if err == nil {
					_, err = client.Do(call)
				}
				errs[i] = err
			}
		})
	}
	callers.Wait()
	return errors.Join(errs...)
}

// add measures a job, and appends the average to its row.
func (t *commandTable) add(n *node.Node, job string, most int, work func(run int) error) error {
	before, runs := n.CPUTime(), 0
	for ; runs < most && n.CPUTime()-before < enoughCPU; runs++ {
		if err := work(runs); err != nil {
			return fmt.Errorf("%s: %w", job, err)
		}
	}
	if t.cells[job] == nil {
		t.jobs = append(t.jobs, job)
	}
	t.cells[job] = append(t.cells[job], fmt.Sprintf("%.1f", milliseconds(n.CPUTime()-before)/float64(runs)))
	return nil
}

// shell runs a line as the root user of the first account.
func shell(ctx context.Context, n *node.Node, line string, run int) error {
	sh := *n
	sh.Program = "sh"
	sh.Settings = append(n.ClientSettings(), "PROGRAM="+n.Program, "P="+node.CustomerPrefix, fmt.Sprint("N=", run))
	_, err := sh.Run(ctx, "-c", `kmsd() { "$PROGRAM" "$@"; }; `+line)
	return err
}
