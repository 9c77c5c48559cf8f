package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

const (
	rounds      = 5
	roundTime   = 2 * time.Second
	turnForKey  = 10 * time.Microsecond
	connections = 16
	// snapshotLimit is how long to wait for a snapshot. Raft checks every one to two minutes
	// whether one is due.
	snapshotLimit = 4 * time.Minute
	// written is a number of commands above Raft's snapshot threshold.
	written = 9000
)

// measure returns the figures for one state. If whole is set, it also waits for an automatic
// snapshot, which takes minutes, and logs the read latency during it.
func measure(ctx context.Context, small *node.Node, program, dir string, keys int, whole bool) (f figures, err error) {
	n, f, err := found(ctx, program, dir, keys)
	if err != nil {
		return f, err
	}
	debug.FreeOSMemory() // release the state that was just written
	defer func() { err = errors.Join(err, n.Stop(), os.RemoveAll(dir)) }()
	if _, err := n.Start(ctx); err != nil { // the first start creates files
		return f, err
	}
	if err := n.Stop(); err != nil {
		return f, err
	}
	start, err := n.Start(ctx)
	if err != nil {
		return f, err
	}
	f.start, f.effort = start.Seconds(), n.CPUTime().Seconds()
	if f.encrypt, err = compare(n, small, keys); err != nil {
		return f, err
	}
	lists, err := list(n)
	if err != nil {
		return f, err
	}
	f.list = milliseconds(lists)
	if whole {
		reads, err := readDuringSnapshot(ctx, n)
		if err != nil {
			return f, err
		}
		log.Printf("%d keys: 99.9 %% of reads while a snapshot was written (and before) took up to %s", keys, reads)
	}
	joined, err := grow(ctx, n, dir)
	f.join, f.resident = joined.Seconds(), float64(n.PeakResident())/1e6
	return f, err
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// compare returns the node's Encrypt throughput relative to another node's. In each round the nodes
// run one after the other, and the order alternates. Both use the same number of keys. An extra
// first round warms them up.
//
// All calls count, and the turns get longer as the state grows. A large heap is rarely collected,
// so a median of short turns would omit the cost of garbage collection.
func compare(n, other *node.Node, keys int) (float64, error) {
	var sums [2]float64
	for round := range 1 + rounds {
		for turn := range 2 {
			i := (round + turn) % 2
			of := []*node.Node{other, n}[i]
			calls, err := (client{of.Client}).encryptions(compared / node.Accounts)
			if err != nil {
				return 0, err
			}
			l := (client{of.Client}).runFor(max(roundTime, time.Duration(keys)*turnForKey), connections, calls)
			if l.failed > 0 {
				return 0, l.err
			}
			if round > 0 {
				sums[i] += l.rate()
			}
		}
	}
	return sums[1] / sums[0], nil
}

// list returns the median latency of ListKeys over the first pages.
func list(n *node.Node) (time.Duration, error) {
	var took []time.Duration
	for body := `{"Limit":100}`; len(took) < 50; {
		call, err := n.Client.Sign("ListKeys", body)
		if err != nil {
			return 0, err
		}
		began := time.Now()
		text, err := n.Client.Do(call)
		if err != nil {
			return 0, err
		}
		took = append(took, time.Since(began))
		var page struct{ NextMarker string }
		if err := json.Unmarshal(text, &page); err != nil {
			return 0, err
		}
		if page.NextMarker != "" {
			body = fmt.Sprintf(`{"Limit":100,"Marker":%q}`, page.NextMarker)
		}
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}

// readDuringSnapshot returns the 99.9th percentile of read latency during a snapshot and just
// before it.
func readDuringSnapshot(ctx context.Context, n *node.Node) (string, error) {
	create, err := n.Client.Sign("CreateKey", "{}")
	if err != nil {
		return "", err
	}
	if l := (client{n.Client}).runSome(ctx, connections, []node.Call{create}, written); l.failed > 0 {
		return "", l.err
	}
	calls, err := (client{n.Client}).encryptions(compared / node.Accounts)
	if err != nil {
		return "", err
	}
	before := (client{n.Client}).runFor(roundTime, 1, calls)
	limit := time.Now().Add(snapshotLimit)
	for !writesSnapshot(n) {
		if time.Now().After(limit) {
			return "", errors.New("the node has not written a snapshot")
		}
		time.Sleep(time.Millisecond)
	}
	reading, written := context.WithCancel(ctx)
	go func() {
		defer written()
		for writesSnapshot(n) && time.Now().Before(limit) {
			time.Sleep(time.Millisecond)
		}
	}()
	during := (client{n.Client}).run(reading, 1, calls)
	if l := max(before.failed, during.failed); l > 0 {
		return "", errors.Join(before.err, during.err)
	}
	return fmt.Sprintf("%.1f ms (%.1f)", milliseconds(during.quantile(.999)), milliseconds(before.quantile(.999))), nil
}

// writesSnapshot reports whether there is an unfinished snapshot.
func writesSnapshot(n *node.Node) bool {
	found, _ := filepath.Glob(filepath.Join(n.Data, "raft", "snapshots", "*.tmp")) // the pattern is valid
	return len(found) > 0
}

// grow extends the cluster to four nodes while a client keeps reading. It returns the time from the
// last node's join command to its first response.
func grow(ctx context.Context, n *node.Node, dir string) (took time.Duration, err error) {
	reading, enough := context.WithCancel(ctx)
	done := make(chan error)
	go func() {
		failed, last := (client{n.Client}).encryptUntil(reading)
		if last != nil {
			last = fmt.Errorf("%d reads failed meanwhile: %w", failed, last)
		}
		done <- last
	}()
	var others []*node.Node
	defer func() {
		enough()
		err = errors.Join(err, <-done)
		for _, other := range others {
			err = errors.Join(err, other.Stop())
		}
	}()
	for i := range 3 {
		other, err := node.New(n.Program, filepath.Join(dir, fmt.Sprint("node", i+2)))
		if err != nil {
			return 0, err
		}
		began := time.Now()
		if err := other.Join(ctx, n); err != nil {
			return 0, err
		}
		joined := time.Since(began)
		others = append(others, other)
		started, err := other.Start(ctx)
		if err != nil {
			return 0, err
		}
		took = joined + started
	}
	return took, nil
}
