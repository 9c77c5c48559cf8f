package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/bench/internal/node"
)

const (
	// totalUses is how many uses are committed. Those of 20,000 keys fill the log to its limit in 21
	// minutes, and these take 40.
	totalUses = 800_000
	// starts is how many starts are measured, of which the median counts.
	starts = 3
)

// measureCrash compares the start of a new node that replays nothing with that of a node whose keys have
// been in use for hours, and that crashed just before its next snapshot.
func measureCrash(ctx context.Context, t *trial) (workload, result string, err error) {
	keys := t.scaled(20_000)
	n, err := t.startCluster(ctx, keys)
	if err != nil {
		return "", "", err
	}
	u := newKeyUse(n, keys)
	if err := errors.Join(n.Stop(), n.WithMember(ctx, time.Hour, func(m *cluster.Node) error { return u.begin(ctx, m) })); err != nil {
		return "", "", err
	}
	clean, err := timeUntilReady(ctx, n, n.Stop)
	if err != nil {
		return "", "", err
	}
	if err := u.age(ctx); err != nil {
		return "", "", err
	}
	crashed, err := timeUntilReady(ctx, n, func() error { n.Kill(); return nil })
	workload = fmt.Sprintf("%d keys in use for %d minutes, then a crash at the worst moment", keys, u.minutes)
	result = fmt.Sprintf("ready after %.2f s, %.1f times a clean start (%.2f s); Raft's files reach %d MiB, with a snapshot every %d minutes",
		crashed.Seconds(), crashed.Seconds()/clean.Seconds(), clean.Seconds(), u.largest>>20, u.longest)
	return workload, result, err
}

// timeUntilReady returns the median CPU time until a stopped node answers. A first start, which does not
// count, leaves the files as end does.
func timeUntilReady(ctx context.Context, n *node.Node, end func() error) (time.Duration, error) {
	var used []time.Duration
	for range 1 + starts {
		if _, err := n.Start(ctx); err != nil {
			return 0, err
		}
		used = append(used, n.CPUTime())
		if err := end(); err != nil {
			return 0, err
		}
	}
	slices.Sort(used[1:])
	return used[1+starts/2], nil
}

// A keyUse commits the last uses of all keys, as a leader does every minute.
type keyUse struct {
	node    *node.Node
	uses    []fsm.Usage
	minutes int
	longest int   // minutes between two snapshots
	largest int64 // size of Raft's files
}

func newKeyUse(n *node.Node, keys int) *keyUse {
	u := &keyUse{node: n}
	for i := range keys {
		u.uses = append(u.uses, fsm.Usage{Region: node.Region, KeyID: node.KeyID(i), Operation: "GenerateDataKey"})
	}
	slices.SortFunc(u.uses, func(a, b fsm.Usage) int { return a.Compare(&b) })
	return u
}

// begin leaves a snapshot in which every key has been used.
func (u *keyUse) begin(ctx context.Context, m *cluster.Node) error {
	if err := u.passMinute(ctx, m); err != nil {
		return err
	}
	return m.Snapshot(ctx)
}

// age uses the keys totalUses times and until the next snapshot. It then adds the longest stretch that
// has occurred without one.
func (u *keyUse) age(ctx context.Context) error {
	const check = 20 * time.Millisecond
	err := u.node.WithMember(ctx, check, func(m *cluster.Node) error {
		for since := 0; u.minutes*len(u.uses) < totalUses || since > 0; {
			before := u.snapshots()
			if err := u.passMinute(ctx, m); err != nil {
				return err
			}
			since++
			time.Sleep(3 * check)
			for slices.ContainsFunc(u.snapshots(), func(name string) bool { return filepath.Ext(name) == ".tmp" }) {
				u.measureFiles()
				time.Sleep(check)
			}
			if !slices.Equal(u.snapshots(), before) {
				u.longest = max(u.longest, since)
				since = 0
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return u.node.WithMember(ctx, time.Hour, func(m *cluster.Node) (err error) {
		for i := 0; i < u.longest && err == nil; i++ {
			err = u.passMinute(ctx, m)
		}
		return err
	})
}

func (u *keyUse) passMinute(ctx context.Context, m *cluster.Node) error {
	now := time.Now().UnixMilli()
	for uses := range slices.Chunk(u.uses, fsm.MaxUsages) {
		for i := range uses {
			uses[i].Time, uses[i].EventID, uses[i].RequestID = now, service.NewUUID(), service.NewUUID()
		}
		cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: now}, &fsm.RecordUsage{Entries: uses})
		if err != nil {
			return err
		}
		if _, _, err := m.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	u.minutes++
	u.measureFiles()
	return nil
}

func (u *keyUse) snapshots() []string {
	names, _ := filepath.Glob(filepath.Join(u.node.Data, "raft", "snapshots", "*")) // the pattern is valid
	return names
}

func (u *keyUse) measureFiles() {
	var size int64
	_ = filepath.Walk(filepath.Join(u.node.Data, "raft"), func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // an old snapshot may just have been removed
			size += info.Size()
		}
		return nil
	})
	u.largest = max(u.largest, size)
}
