package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// pruneInterval is how often an idle leader proposes a command to remove pending audit records from
// the state.
const pruneInterval = time.Minute

// Lead runs the leader's background work for one term, until ctx is done. It runs scheduled tasks,
// and writes audit records of committed commands that may be missing: first those of earlier
// leaders, then those that this leader failed to write. Such a record can appear in the logs of two
// nodes, with the same eventID.
//
// opened is the index of the term's first entry. All entries before it were proposed in earlier
// terms.
func (s *Service) Lead(ctx context.Context, opened uint64) {
	var background sync.WaitGroup
	background.Go(func() { s.whileWritable(ctx, s.runScheduler) })
	background.Go(func() { s.whileWritable(ctx, s.runJobs) })
	s.maintainRecords(ctx, opened)
	background.Wait() // not deferred, because that would block a panic
}

// whileWritable runs work while the node is not fenced. It first waits for fsm.FloorVersion, below which
// nobody could cancel a deletion, and no automatic backup would get the material of a rotation.
func (s *Service) whileWritable(ctx context.Context, work func(context.Context)) {
	for {
		if view, err := s.cluster.View(ctx); err == nil && !isBelowFloor(view) {
			break
		}
		if !sleep.For(ctx, taskRetryDelay) {
			return
		}
	}
	if s.unfenced == nil {
		work(ctx)
		return
	}
	s.unfenced(ctx, work)
}

// maintainRecords writes the audit records that only the state has, and prunes them, until ctx is done.
func (s *Service) maintainRecords(ctx context.Context, opened uint64) {
	for !s.recoverRecords(ctx, opened) {
		if !sleep.For(ctx, time.Second) {
			return
		}
	}
	old := opened // no in-flight call has an entry at or below this index
	for sleep.For(ctx, pruneInterval) {
		s.recoverRecords(ctx, old)
		s.prune(ctx)
		s.sweepIdempotencyRecords(ctx)
		if view, err := s.cluster.View(ctx); err == nil {
			old = view.Index()
		}
	}
}

// recoverRecords writes missing audit records, and reports whether all records up to the index last
// are written. Records that this build cannot decode are skipped.
func (s *Service) recoverRecords(ctx context.Context, last uint64) bool {
	view, err := s.cluster.View(ctx)
	if err != nil {
		return false
	}
	const page = 100
	after := uint64(0)
	for {
		pending := view.PendingAudit(after, page)
		for _, p := range pending {
			if p.Index > last {
				return true
			}
			if err := s.recoverRecord(ctx, p); err != nil {
				s.log.Error("audit record of a committed command not written", "index", p.Index, "error", err)
				if !errors.Is(err, audit.ErrEncoding) {
					return false
				}
			}
			after = p.Index
		}
		if len(pending) < page {
			return true
		}
	}
}

func (s *Service) recoverRecord(ctx context.Context, p fsm.PendingAudit) error {
	if s.recorded.has(p.Index) {
		return nil
	}
	record, err := audit.DecodeRecord(p.Record)
	if err != nil {
		return fmt.Errorf("decoding: %w", err)
	}
	record.Err = p.Err
	if s.needsNotices(record) {
		view, err := s.cluster.View(ctx)
		if err != nil {
			return err
		}
		if err := s.notify(ctx, view, record); err != nil {
			return err
		}
	}
	if err := s.auditLog.Append(ctx, record); err != nil {
		return err
	}
	s.recorded.add(p.Index)
	return nil
}

// prune removes the copies of durable records from the replicated state.
func (s *Service) prune(ctx context.Context) {
	if !s.recorded.waiting() {
		return
	}
	if _, _, err := s.replicate(ctx, fsm.ReqKey{}, fsm.Meta{Time: s.now().UnixMilli()}, &fsm.PruneAudit{}); err != nil {
		s.log.Warn("audit records not pruned from replicated state", "error", err)
	}
}

const (
	// sweepFrom is the number of expired idempotency records that is worth commands of its own.
	sweepFrom = 1024
	// sweepCommands limits those commands in each pruneInterval.
	sweepCommands = 256
)

// sweepIdempotencyRecords frees the memory of a bulk job's expired idempotency records. Each command
// removes only a few, so an idle cluster would keep them for weeks.
func (s *Service) sweepIdempotencyRecords(ctx context.Context) {
	for range sweepCommands {
		view, err := s.cluster.View(ctx)
		if err != nil || !view.HasExpiredIdempotencyRecords(sweepFrom) {
			return
		}
		if err := s.proposeUnaudited(ctx, &fsm.PruneAudit{}); err != nil {
			s.log.Warn("expired idempotency records were not removed", "error", err)
			return
		}
	}
}
