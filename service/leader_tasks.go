package service

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Task is like DueWork, for resources other than keys. It runs once a majority's clocks have passed
// its date, and is paused after a restore.
type Task struct {
	// Event is the name of the event in the audit record.
	Event string
	// Find returns up to limit resources whose task is due at the given time, in milliseconds since
	// 1970, ordered by due time. Its cost depends on the number returned, not on the total number.
	Find func(v *fsm.View, at int64, limit int) []fsm.Due
	// Plan returns the command that performs the task now, and adds the source, resources and details
	// to the audit record. What it reads from v becomes the command's precondition. It returns no
	// command if the resource has changed since Find, and the task is no longer due.
	Plan func(v *fsm.View, due fsm.Due, now int64, record *audit.Record) (fsm.Args, error)
}

type failedTask struct {
	task *Task
	due  fsm.Due
}

// resourceRound is like round, for Tasks.
func (d *scheduler) resourceRound(ctx context.Context) (delay time.Duration, ok bool) {
	maps.DeleteFunc(d.failed, func(_ failedTask, until time.Time) bool { return time.Now().After(until) })
	delay = d.taskPoll
	for _, task := range d.resourceTasks {
		next, err := d.resourceBatch(ctx, task)
		if err != nil {
			if ctx.Err() == nil {
				d.log.Warn("scheduled work was not done", "event", task.Event, "error", err)
			}
			return 0, false
		}
		delay = min(delay, next)
	}
	return delay, true
}

// resourceBatch is like batch, for a Task.
func (d *scheduler) resourceBatch(ctx context.Context, task *Task) (time.Duration, error) {
	view, err := d.cluster.View(ctx)
	if err != nil {
		return 0, err
	}
	first := d.findDue(view, task, math.MaxInt64, 1)
	if len(first) == 0 || view.Suspended() {
		return d.taskPoll, nil
	}
	cutoff := d.now().UnixMilli()
	if first[0].At <= cutoff { // due by this node's clock, but the quorum's clocks decide
		cutoff = d.quorumTime(ctx)
	}
	switch {
	case cutoff == 0:
		return taskRetryDelay, nil
	case first[0].At > cutoff:
		return time.Duration(min(first[0].At-cutoff, d.taskPoll.Milliseconds())) * time.Millisecond, nil
	}
	return 0, d.runAll(ctx, task, d.findDue(view, task, cutoff, taskBatchSize), cutoff)
}

// findDue is like Task.Find, but leaves out resources that are in backoff.
func (d *scheduler) findDue(view *fsm.View, task *Task, at int64, limit int) []fsm.Due {
	return slices.DeleteFunc(task.Find(view, at, limit+len(d.failed)), func(due fsm.Due) bool {
		_, failed := d.failed[failedTask{task, due}]
		return failed
	})
}

func (d *scheduler) runAll(ctx context.Context, task *Task, batch []fsm.Due, now int64) error {
	logged := false
	for _, due := range batch {
		err := d.runResourceTask(ctx, task, due, now)
		if isTransient(err) {
			return err
		}
		if err == nil {
			continue
		}
		if !logged { // once per batch, because many resources may fail for the same reason
			d.log.Error("scheduled work failed", "event", task.Event, "account", due.Account, "error", err)
		}
		logged = true
		d.failed[failedTask{task, due}] = time.Now().Add(taskBackoff)
	}
	return nil
}

func (s *Service) runResourceTask(ctx context.Context, task *Task, due fsm.Due, now int64) error {
	if s.auditLog.Healthy() != nil {
		return awstypes.ErrUnavailable
	}
	view, err := s.cluster.View(ctx) // each command needs a new View, whose read set becomes its preconditions
	if err != nil || view.Suspended() {
		return err
	}
	record := &audit.Record{
		EventID: NewUUID(), EventName: task.Event, Region: due.Region, Time: now,
		RecipientAccount: due.Account, ServiceEvent: true,
	}
	args, err := task.Plan(view, due, now, record)
	if err != nil || args == nil {
		return err
	}
	_, err = s.commitInternal(ctx, view, record, args)
	if errors.Is(err, errConflict) {
		return nil // the resource has changed, and the next round examines it again
	}
	return err
}
