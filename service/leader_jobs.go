package service

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// maxJobs and maxAccountJobs limit the concurrent runs of the Job, in all and for one account.
	maxJobs        = 64
	maxAccountJobs = 4
	// jobPause is the pause between two scans, each of which visits every account that has work.
	jobPause = 50 * time.Millisecond
)

// Immediately is the due time of a Job's work that depends on no clock. It also runs while the members'
// clocks are unknown, and while scheduled tasks are paused after a restore.
const Immediately = 1

// A Job is like a Task, for work that waits for other servers. Each run has its own goroutine, so it
// delays no Task. Accounts take turns.
type Job struct {
	// Name is used in log messages.
	Name string
	// Find returns up to limit resources of each account, ordered by due time.
	Find func(v *fsm.View, limit int) [][]fsm.Due
	// Run does the work that is due. It must check the state again, and postpone the resource's due
	// time before it starts anything that a later leader must not repeat.
	Run func(ctx context.Context, l Leader, due fsm.Due) error
}

// Leader is a Job's access to the cluster.
type Leader struct{ s *Service }

// View returns the current state.
func (l Leader) View(ctx context.Context) (*fsm.View, error) { return l.s.cluster.View(ctx) }

// Log returns the process log.
func (l Leader) Log() *slog.Logger { return l.s.log }

// Open decrypts a secret in a replicated record.
func (l Leader) Open(purpose, id string, sealed []byte) ([]byte, error) {
	return l.s.keys.Open(purpose, id, sealed)
}

// Commit replicates the command that plan returns, with a service event about a resource. plan is
// like Task.Plan, and also sets the event's name. Work is due up to the time cutoff, and record.Time is
// the command's time. plan runs again if the state changes first.
func (l Leader) Commit(ctx context.Context, due fsm.Due, plan func(v *fsm.View, cutoff int64, record *audit.Record) fsm.Args) error {
	for range maxAttempts {
		view, err := l.View(ctx)
		if err != nil {
			return err
		}
		if l.s.auditLog.Healthy() != nil {
			return awstypes.ErrUnavailable
		}
		cutoff := l.s.jobCutoff(ctx, view)
		now := cutoff // so that a wrong clock on this node cannot shift later dates
		if cutoff == Immediately {
			now = l.s.now().UnixMilli()
		}
		record := &audit.Record{EventID: NewUUID(), Region: due.Region, Time: now, RecipientAccount: due.Account, ServiceEvent: true}
		args := plan(view, cutoff, record)
		if args == nil {
			return nil
		}
		if _, err := l.s.commitInternal(ctx, view, record, args); !errors.Is(err, errConflict) {
			return err
		}
	}
	return awstypes.ErrUnavailable
}

// jobCutoff returns the time up to which work is due.
func (s *Service) jobCutoff(ctx context.Context, view *fsm.View) int64 {
	if view.Suspended() {
		return Immediately
	}
	return max(s.quorumTime(ctx), Immediately)
}

// jobRunner starts the runs of the Job during one term. Its maps are used by one goroutine.
type jobRunner struct {
	*Service
	running   map[fsm.Due]bool // by resource: At is 0
	ofAccount map[string]int   // counts running
	lastTurn  map[string]int   // of each account
	turns     int
	finished  chan fsm.Due
	runs      sync.WaitGroup
}

// runJobs runs the Job until ctx is done, and waits for its runs.
func (s *Service) runJobs(ctx context.Context) {
	j := &jobRunner{
		Service: s, running: map[fsm.Due]bool{}, ofAccount: map[string]int{}, lastTurn: map[string]int{},
		finished: make(chan fsm.Due, maxJobs),
	}
	for s.job != nil && sleep.For(ctx, jobPause) {
		j.releaseFinished()
		timer := time.NewTimer(j.scan(ctx))
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-s.jobsChanged:
		}
		timer.Stop()
	}
	j.runs.Wait()
}

func (j *jobRunner) releaseFinished() {
	for len(j.finished) > 0 {
		resource := <-j.finished
		delete(j.running, resource)
		j.ofAccount[resource.Account]--
	}
	maps.DeleteFunc(j.ofAccount, func(_ string, n int) bool { return n == 0 })
}

// scan starts at most one run for each account, and returns the delay until the next scan.
func (j *jobRunner) scan(ctx context.Context) time.Duration {
	view, err := j.cluster.View(ctx)
	if err != nil {
		return taskRetryDelay
	}
	next := j.candidates(view)
	if len(next) == 0 {
		return j.taskPoll
	}
	first := slices.MinFunc(next, func(a, b fsm.Due) int { return cmp.Compare(a.At, b.At) }).At
	cutoff := j.now().UnixMilli()
	if first <= cutoff { // due by this node's clock, but the quorum's clocks decide
		cutoff = j.jobCutoff(ctx, view)
	}
	switch {
	case first > cutoff && cutoff == Immediately:
		return taskRetryDelay
	case first > cutoff:
		return time.Duration(min(first-cutoff, j.taskPoll.Milliseconds())) * time.Millisecond
	}
	for _, due := range next {
		if due.At <= cutoff && len(j.running) < maxJobs {
			j.start(ctx, due)
		}
	}
	return 0
}

// candidates returns the next resource of each account that may start a run. The account whose last
// turn was longest ago comes first.
func (j *jobRunner) candidates(view *fsm.View) (next []fsm.Due) {
	if len(j.running) == maxJobs {
		return nil
	}
	for _, list := range j.job.Find(view, maxAccountJobs) {
		i := slices.IndexFunc(list, func(due fsm.Due) bool { return !j.running[undated(due)] })
		if i >= 0 && j.ofAccount[list[i].Account] < maxAccountJobs {
			next = append(next, list[i])
		}
	}
	slices.SortStableFunc(next, func(a, b fsm.Due) int { return cmp.Compare(j.lastTurn[a.Account], j.lastTurn[b.Account]) })
	return next
}

func undated(due fsm.Due) fsm.Due {
	due.At = 0
	return due
}

func (j *jobRunner) start(ctx context.Context, due fsm.Due) {
	j.turns++
	j.running[undated(due)], j.lastTurn[due.Account] = true, j.turns
	j.ofAccount[due.Account]++
	j.runs.Go(func() {
		switch err := j.job.Run(ctx, Leader{j.Service}, due); {
		case isTransient(err):
			sleep.For(ctx, taskRetryDelay)
		case err != nil && ctx.Err() == nil:
			j.log.Error("scheduled work failed", "event", j.job.Name, "account", due.Account, "error", err)
			sleep.For(ctx, taskBackoff)
		}
		j.finished <- undated(due)
		j.wakeJobs()
	})
}

func (s *Service) wakeJobs() {
	select {
	case s.jobsChanged <- struct{}{}:
	default:
	}
}
