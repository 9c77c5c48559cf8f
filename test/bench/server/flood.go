package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// floodRate is the default number of Decrypts per second during a flood.
const floodRate = 200

// A flood of writes has writeFloodConns connections, and another caller makes besideWritesRate writes per second.
const writeFloodConns, besideWritesRate = 1500, 10

const floodHead = "| server | nodes | flood | its calls a second | against the first | other calls a second " +
	"| p50/p99 from the schedule | p50 against the first | p99 against the first " +
	"| p50/p99 from the send | p50 against the first | p99 against the first | elections |\n" +
	"|---|---|---|---|---|---|---|---|---|---|---|---|---|"

// underFlood measures one account's Decrypts while another signs with RSA as fast as it can.
func (r *report) underFlood(ctx context.Context) error {
	for _, conns := range r.conns {
		flood := work{op: "SignRSA", conns: conns, otherAccount: true}
		w := work{op: "Decrypt", size: 32, conns: openLoopConns, arrivals: cmp.Or(r.rate, floodRate), background: &flood}
		if err := r.measureFlood(ctx, w, fmt.Sprintf("%d RSA connections", conns)); err != nil {
			return err
		}
	}
	return nil
}

// underWriteFlood measures one caller's CreateKey while another sends it to the same nodes as fast as it can.
func (r *report) underWriteFlood(ctx context.Context) (failed error) {
	targets := []string{"all nodes", "the leader", "a follower"} // by work.node
	if slices.ContainsFunc(r.programs, func(p program) bool { return p.nodes == 1 }) {
		targets = targets[:1]
	}
	for node, target := range targets {
		flood := work{op: "CreateKey", conns: writeFloodConns, node: node, otherAccount: true}
		w := work{op: "CreateKey", conns: openLoopConns, node: node, arrivals: cmp.Or(r.rate, besideWritesRate), background: &flood}
		failed = errors.Join(failed, r.measureFlood(ctx, w, "CreateKey to "+target))
	}
	return failed
}

func (r *report) measureFlood(ctx context.Context, w work, title string) error {
	var starters []starter
	rows := make([]row, len(r.programs))
	for i, p := range r.programs {
		starters = append(starters, p.starter(true))
		rows[i] = row{work: w, base: &rows[0]}
	}
	elections := make([]int, len(rows))
	for len(rows[0].rounds) < r.rounds {
		err := r.onNewServers(ctx, starters, func(subjects []*subject) error {
			return countElections(subjects, elections, func() error { return r.addRounds(ctx, subjects, rows) })
		})
		if err != nil {
			return fmt.Errorf("%w (elections: %v)", err, elections)
		}
	}
	r.beginTable(floodHead)
	floodCalls := inBackground(rate)
	for i, each := range rows {
		fmt.Printf("| %s | %d | %s | %.0f | %v | %.0f | %s | %s | %d |\n", each.name, r.programs[i].nodes, title,
			each.median(floodCalls), each.against(rows[0], floodCalls), each.median(rate),
			each.latencies(p50Millis, p99Millis), each.latencies(sentP50Millis, sentP99Millis), elections[i])
	}
	if slices.Max(elections) > 0 {
		return errors.New("a cluster held an election")
	}
	return nil
}

// latencies returns three cells: both quantiles, and their ratios to the baseline.
func (r row) latencies(p50, p99 quantity) string {
	return fmt.Sprintf("%.2f/%.2f ms | %v | %v", r.median(p50), r.median(p99), r.against(*r.base, p50), r.against(*r.base, p99))
}

// countElections adds the Raft terms that each subject begins during run to its count.
func countElections(subjects []*subject, counts []int, run func() error) error {
	before, err := terms(subjects)
	if err != nil {
		return err
	}
	failed := run()
	after, err := terms(subjects)
	for i := range after {
		counts[i] += after[i] - before[i]
	}
	return errors.Join(failed, err)
}

// terms returns the highest Raft term among the nodes of each subject.
func terms(subjects []*subject) ([]int, error) {
	highest := make([]int, len(subjects))
	for i, s := range subjects {
		for _, address := range s.metrics {
			term, err := readTerm(address)
			if err != nil {
				return nil, fmt.Errorf("%s: reading the Raft term: %w", s.name, err)
			}
			highest[i] = max(highest[i], term)
		}
	}
	return highest, nil
}

func readTerm(address string) (term int, err error) {
	web := &http.Client{Timeout: answerTime}
	response, err := web.Get("http://" + address + "/metrics")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(text), "\nkmsd_cluster_term ")
	_, err = fmt.Sscan(value, &term)
	return term, err
}
