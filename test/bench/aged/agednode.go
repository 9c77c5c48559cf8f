package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/bench/internal/node"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// copyDays is how long a node keeps other nodes' records.
	copyDays = 90
	// sampleCalls is the number of real calls whose records an aged log repeats.
	sampleCalls = 2400
	// rareRecords is the number of the rare key's records in a node's three logs.
	rareRecords = 3 * (recentLines / rareEvery)
)

// newAgedNode returns a stopped node with the audit files of a three-node cluster after some days. The
// other two nodes are not running, and count as former members.
func (t *trial) newAgedNode(ctx context.Context, days, roles int) (*node.Node, error) {
	n, err := t.startCluster(ctx, clusterKeys)
	if err != nil {
		return nil, err
	}
	logs, err := planLogs(ctx, n, days, roles)
	if err != nil {
		return nil, err
	}
	n.Settings = []string{"KMSD_AUDIT_KEEP=400d,250GiB"}
	if err := errors.Join(n.Stop(), os.RemoveAll(auditDir(n)), os.RemoveAll(filepath.Join(n.Data, "audit-state"))); err != nil {
		return nil, err
	}
	for name, l := range logs {
		index := filepath.Join(auditDir(n), "index", name)
		if err := errors.Join(os.MkdirAll(l.dir, 0o700), l.writeOldFiles(1, 1), l.writeRecent(), l.writeIndex(index)); err != nil {
			return nil, err
		}
	}
	if err := digestRecent(ctx, n); err != nil { // with the other old files, the usage totals would get a gap for each
		return nil, err
	}
	for _, l := range logs {
		if err := l.writeOldFiles(1+l.fileLines, l.old); err != nil {
			return nil, err
		}
	}
	_, err = n.Start(ctx) // it takes note of the new files
	return n, errors.Join(err, n.Stop())
}

// planLogs makes real calls, and returns logs that repeat their records, by node ID.
func planLogs(ctx context.Context, n *node.Node, days, roles int) (map[string]*agedLog, error) {
	calls, err := newTraffic(n, roles, roles)
	if err != nil {
		return nil, err
	}
	records, err := calls.run(sampleCalls)
	if err != nil {
		return nil, err
	}
	status, err := n.Client.Admin.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return nil, err
	}
	logs := map[string]*agedLog{status.NodeID: {dir: auditDir(n), fileLines: ownFileLines}}
	logs[status.NodeID].span(days)
	for range 2 {
		id := service.NewUUID()
		logs[id] = &agedLog{dir: filepath.Join(auditDir(n), "nodes", id), isCopy: true, fileLines: copyFileLines}
		logs[id].span(min(days, copyDays))
	}
	for _, l := range logs {
		records = slices.Concat(records[len(records)/3:], records[:len(records)/3])
		l.records = records
		if l.rare, err = calls.callRareKey(); err != nil {
			return nil, err
		}
	}
	return logs, nil
}

// digestRecent runs a node until it has indexed and counted the recent records.
func digestRecent(ctx context.Context, n *node.Node) error {
	if _, err := n.Start(ctx); err != nil {
		return err
	}
	err := launcher.Await(ctx, 10*time.Minute, time.Second, func() error {
		if _, err := searchLastDay(ctx, n); err != nil {
			return err
		}
		_, err := n.Run(ctx, "usage")
		return err
	})
	return errors.Join(err, n.Stop())
}

// searchLastDay makes the calls of kmsd audit search --key --since for the rare key. It fails unless they
// find all of its records.
func searchLastDay(ctx context.Context, n *node.Node) (missing []admin.MissingRecords, err error) {
	in := &admin.SearchAuditRequest{Key: &rareKey, Since: new(time.Now().Add(-24 * time.Hour).Unix())}
	found := 0
	for in.Marker == nil || *in.Marker != "" {
		page, err := n.Client.Admin.Do(ctx, admin.SearchAudit, in)
		if err != nil {
			return nil, err
		}
		found += len(page.Records)
		missing = append(missing, page.Missing...)
		in.Marker = &page.NextMarker
	}
	if found != rareRecords {
		return nil, fmt.Errorf("the search found %d of %d records", found, rareRecords)
	}
	return missing, nil
}
