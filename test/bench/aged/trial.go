package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

// A trial is the measurement of one row at one size. It stops its nodes and deletes their files.
type trial struct {
	program string
	divisor int
	dir     string
	nodes   []*node.Node
}

func (t *trial) run(ctx context.Context, parent string, r row) (workload, result string, err error) {
	if t.dir, err = os.MkdirTemp(parent, "kmsd-aged-"); err != nil {
		return "", "", err
	}
	workload, result, err = r.measure(ctx, t)
	for _, n := range t.nodes {
		err = errors.Join(err, n.Stop())
	}
	return workload, result, errors.Join(err, os.RemoveAll(t.dir))
}

// scaled returns a size at the trial's scale.
func (t *trial) scaled(full int) int { return full / t.divisor }

// newNode returns a node without a state, which can join another.
func (t *trial) newNode() (*node.Node, error) {
	n, err := node.New(t.program, filepath.Join(t.dir, fmt.Sprint("node", len(t.nodes)+1)))
	if err == nil {
		t.nodes = append(t.nodes, n)
	}
	return n, err
}

// startCluster starts a cluster of one node, with keys that are spread over node.Accounts.
func (t *trial) startCluster(ctx context.Context, keys int) (*node.Node, error) {
	n, err := t.newNode()
	if err != nil {
		return nil, err
	}
	state, keyring, err := node.Build(keys)
	if err != nil {
		return nil, err
	}
	if err := n.Write(ctx, state, keyring); err != nil {
		return nil, err
	}
	_, err = n.Start(ctx)
	return n, err
}

// cpuTimeOf returns the CPU time that a running node uses while work runs.
func cpuTimeOf(n *node.Node, work func() error) (time.Duration, error) {
	before := n.CPUTime()
	err := work()
	return n.CPUTime() - before, err
}
