package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

var baseline = flag.String("baseline", "", "another program, which the row keyreport measures on the same state")

// keyReports are the commands that report who uses a key. Without a terminal, all but the first end at their question.
var keyReports = [...]string{"key show shop", "key delete shop", "key disable shop", "key alias next shop --move"}

const reportRounds, runsPerRound = 3, 3

// A reportCost holds one program's results, in the order of keyReports.
type reportCost struct {
	used    [len(keyReports)]time.Duration
	outputs [len(keyReports)]string
}

// measureKeyReport runs the commands on a key that a few of an account's many people and applications use. The
// program and the baseline take turns as both the node and its client.
func measureKeyReport(ctx context.Context, t *trial) (workload, result string, err error) {
	count := t.scaled(300)
	n, err := t.startCluster(ctx, node.Accounts)
	if err != nil {
		return "", "", err
	}
	if err := fillAccount(ctx, n, t.dir, count); err != nil {
		return "", "", err
	}
	var own, other reportCost
	for range reportRounds {
		if err := own.measure(ctx, n, t.program); err != nil {
			return "", "", err
		}
		if *baseline == "" {
			continue
		}
		if err := other.measure(ctx, n, *baseline); err != nil {
			return "", "", err
		}
	}
	result, err = own.compare(&other)
	return fmt.Sprintf("a key with nine secrets, among %d people and %[1]d applications", count), result, err
}

// fillAccount creates the keys shop and next, and count people and applications. Each team of ten people, and every
// ten applications, may read one prefix. The first prefix is under the key shop.
func fillAccount(ctx context.Context, n *node.Node, dir string, count int) error {
	n.Settings = n.ClientSettings()
	value := filepath.Join(dir, "value")
	if err := os.WriteFile(value, []byte("value"), 0o600); err != nil {
		return err
	}
	lines := []string{"key create shop", "key alias shop shop-old", "key create next", "app create shop --key shop"}
	for i := range 9 {
		lines = append(lines, fmt.Sprintf("secret put p0/s%d --key shop --file %s", i, value))
	}
	for i := range count {
		if i%10 == 0 {
			lines = append(lines, fmt.Sprintf("team create t%d --read-secrets p%[1]d/ --read-parameters /p%[1]d/", i/10))
		}
		lines = append(lines, fmt.Sprintf("user create u%d --team t%d", i, i/10))
		lines = append(lines, fmt.Sprintf("app create a%d --read-secrets p%d/ --write-secrets a%[1]d/", i, i/10))
	}
	for _, line := range lines {
		if _, err := n.Run(ctx, strings.Fields(line)...); err != nil {
			return err
		}
	}
	return nil
}

// measure restarts the node with a program, and adds the CPU time of one round.
func (c *reportCost) measure(ctx context.Context, n *node.Node, program string) error {
	if err := n.Stop(); err != nil {
		return err
	}
	n.Program = program
	if _, err := n.Start(ctx); err != nil {
		return err
	}
	if _, err := runReport(ctx, n, keyReports[0]); err != nil { // it compiles the policies
		return err
	}
	for i, line := range keyReports {
		for range runsPerRound {
			used, err := cpuTimeOf(n, func() (err error) {
				c.outputs[i], err = runReport(ctx, n, line)
				return err
			})
			if err != nil {
				return err
			}
			c.used[i] += used
		}
	}
	return nil
}

// runReport returns what a command prints, and fails unless that is a complete report.
func runReport(ctx context.Context, n *node.Node, line string) (string, error) {
	out, err := n.Run(ctx, strings.Fields(line)...)
	text := string(out)
	if err != nil { // an unanswered question
		text = err.Error()
	}
	if !strings.Contains(text, "user/kmsd-app/shop") || strings.Contains(text, "could not check") {
		return "", fmt.Errorf("%s printed no complete report: %s", line, text)
	}
	return text, nil
}

// compare describes the cost of each command. It fails if the baseline printed something else.
func (c *reportCost) compare(baseline *reportCost) (string, error) {
	var results []string
	for i, line := range keyReports {
		result := fmt.Sprintf("`%s`: %d ms", line, c.used[i].Milliseconds()/(reportRounds*runsPerRound))
		if other := baseline.outputs[i]; other != "" {
			if other != c.outputs[i] {
				return "", fmt.Errorf("%s printed:\n%s\nand the baseline:\n%s", line, c.outputs[i], other)
			}
			result += fmt.Sprintf(", %.2f of the baseline's", c.used[i].Seconds()/baseline.used[i].Seconds())
		}
		results = append(results, result)
	}
	return strings.Join(results, "; "), nil
}
