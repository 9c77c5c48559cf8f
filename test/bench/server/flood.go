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

const floodHead = "| server | nodes | RSA connections | signatures a second | against the first | Decrypts a second " +
	"| p50/p99 from the schedule | p50 against the first | p99 against the first " +
	"| p50/p99 from the send | p50 against the first | p99 against the first | elections |\n" +
	"|---|---|---|---|---|---|---|---|---|---|---|---|---|"

// underFlood measures one account's Decrypts while another signs with RSA as fast as it can.
func (r *report) underFlood(ctx context.Context) error {
	for _, conns := range r.conns {
		flood := work{op: "SignRSA", conns: conns, otherAccount: true}
		w := work{op: "Decrypt", size: 32, conns: openLoopConns, arrivals: cmp.Or(r.rate, floodRate), background: &flood}
		if err := r.measureFlood(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) measureFlood(ctx context.Context, w work) error {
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
	signatures := inBackground(rate)
	for i, each := range rows {
		fmt.Printf("| %s | %d | %d | %.0f | %v | %.0f | %s | %s | %d |\n", each.name, r.programs[i].nodes, w.background.conns,
			each.median(signatures), each.against(rows[0], signatures), each.median(rate),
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
