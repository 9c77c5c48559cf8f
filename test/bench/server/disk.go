package main

import (
	"context"
	"errors"
)

// segmentRecords is the number of records after which a log's index is written to disk. The rounds
// of other parts are too short for that.
const segmentRecords = 1 << 16

// measureDisk measures what a record takes on the disks of three nodes, and what it costs to
// compress it later.
func (r *report) measureDisk(ctx context.Context) error {
	return r.onNewServers(ctx, []starter{r.kmsd.withTLS(3, leanClient)}, func(subjects []*subject) error {
		s := subjects[0]
		open, err := s.prepare(encrypt)
		if err != nil {
			return err
		}
		if err := r.measureBytes(ctx, s, open); err != nil {
			return err
		}
		return r.measureCompression(ctx, s, open)
	})
}

// measureBytes loads all nodes until each has written one segment of its index.
func (r *report) measureBytes(ctx context.Context, s *subject, open newCaller) error {
	if err := measureIdle(ctx, []*subject{s}); err != nil {
		return err
	}
	before := s.auditSizes()
	calls, err := fillSegments(s, open)
	if err := errors.Join(err, s.settle(ctx), awaitIndexes(ctx, s)); err != nil {
		return err
	}
	after := s.auditSizes()
	r.addTotal("Audit bytes per call on the node that serves it", "%.0f", float64(after.own-before.own)/calls)
	r.addTotal("Audit bytes per call on each other node", "%.0f", (after.onEachOtherNode()-before.onEachOtherNode())/calls)
	r.addTotal("The index's part of these bytes", "%.1f", float64(after.index-before.index)/float64(after.nodes-1)/calls)
	return nil
}

// fillSegments makes calls until every node has served segmentRecords, and returns their number.
// The nodes get equal shares in steps, so that none is left to serve alone at a higher rate.
func fillSegments(s *subject, open newCaller) (float64, error) {
	const steps, spare = 16, 128
	nodes := len(s.auditDirs)
	groups := make([][]caller, nodes)
	for number := range encrypt.conns / nodes * nodes {
		c, err := open(number)
		if err != nil {
			return 0, err
		}
		defer c.close()
		groups[number%nodes] = append(groups[number%nodes], c)
	}
	const each = segmentRecords/steps + spare
	for range steps {
		if err := shareInEach(groups, each); err != nil {
			return 0, err
		}
	}
	return float64(nodes * steps * each), nil
}

// shareInEach lets all groups make a number of calls each, at the same time.
func shareInEach(groups [][]caller, calls int64) (err error) {
	results := make(chan error, len(groups))
	for _, callers := range groups {
		go func() { results <- share(callers, calls) }()
	}
	for range groups {
		err = errors.Join(err, <-results)
	}
	return err
}

// awaitIndexes waits until every node has an index segment of every log.
func awaitIndexes(ctx context.Context, s *subject) error {
	return s.await(ctx, func() error {
		for _, dir := range s.auditDirs {
			if len(glob(dir, "index/*/*.idx")) < len(s.auditDirs) {
				return errors.New("a node lacks the index of a log")
			}
		}
		return nil
	})
}
