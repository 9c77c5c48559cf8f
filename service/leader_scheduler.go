package service

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// DueWork is a kind of scheduled task that the leader runs on keys, such as deletion. The leader
// finds the keys that are due by scanning the state, and Apply rejects a task that is early or
// already done. A new leader therefore needs nothing from the previous one, and no task runs twice.
type DueWork struct {
	// Event is the name of the event in the audit record, such as RotateKey.
	Event string
	// Find returns up to limit keys whose task is due at the given time, in milliseconds since
	// 1970, ordered by due time. Its cost depends on the number of keys returned, not on the total
	// number.
	Find func(v *fsm.View, at int64, limit int) []*fsm.Key
	// Due returns when the task is due according to the key's current state, or 0 if it is due
	// regardless of the time. ok is false if the key has no such task.
	Due func(k *fsm.Key) (at int64, ok bool)
	// Plan returns the command that performs the task now, and adds the audit event's details.
	Plan func(v *fsm.View, k *fsm.Key, now int64, details *audit.Params) (fsm.Args, error)
	// Affected returns the audit event's resources besides the key. It may be nil.
	Affected func(v *fsm.View, k *fsm.Key) []audit.Resource
	// Elsewhere returns the audit events for other Regions. It may be nil.
	Elsewhere func(v *fsm.View, k *fsm.Key) []audit.CrossRegionRecord
	// Then, unless it is nil, runs after the command was applied. It gets the new state and the
	// key's previous record. It must not block. Its error is logged, and no later leader retries
	// it.
	Then func(v *fsm.View, k *fsm.Key) error
}

const (
	// taskBatchSize limits how many keys are processed before the next kind of task. Only one
	// command is in flight at a time, so a backlog never delays clients' writes by more than one
	// command.
	taskBatchSize = 64
	// taskPause is the pause between two batches, and between two scans.
	taskPause = 10 * time.Millisecond
	// defaultTaskPoll is the default of Config.DuePoll. The leader scans periodically because a
	// clock may have been changed.
	defaultTaskPoll = time.Minute
	// taskRetryDelay is the pause after a failure of this node or of the cluster, and while the
	// members' clocks are not known yet.
	taskRetryDelay = time.Second
	// taskBackoff is how long a key is skipped after its task failed, so that it does not block
	// other keys.
	taskBackoff = time.Minute
)

// scheduler runs scheduled tasks during one term. It is used by one goroutine.
type scheduler struct {
	*Service
	// skipped maps the records of keys whose task failed to the end of their backoff. A key that
	// has changed since has a new record, and is not skipped.
	skipped map[fsm.Key]time.Time
	// failed is like skipped, for the resources of a Task.
	failed map[failedTask]time.Time
}

// runScheduler runs scheduled tasks until ctx is done. After a failure it waits, even if new
// commands are applied meanwhile.
func (s *Service) runScheduler(ctx context.Context) {
	d := &scheduler{Service: s, skipped: map[fsm.Key]time.Time{}, failed: map[failedTask]time.Time{}}
	for sleep.For(ctx, taskPause) {
		delay, ok := d.round(ctx)
		if !ok {
			sleep.For(ctx, taskRetryDelay)
			continue
		}
		timer := time.NewTimer(delay)
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-s.commandApplied:
		}
		timer.Stop()
	}
}

// round runs one batch of each kind of task, and returns the delay until the next scan. ok is false
// after a failure of this node or of the cluster.
func (d *scheduler) round(ctx context.Context) (delay time.Duration, ok bool) {
	for key, until := range d.skipped {
		if time.Now().After(until) {
			delete(d.skipped, key)
		}
	}
	delay = d.taskPoll
	switch more, err := d.recordNotices(ctx); {
	case err != nil:
		if ctx.Err() == nil {
			d.log.Warn("scheduled work was not done", "event", "RestoreBackup", "error", err)
		}
		return 0, false
	case more:
		delay = 0
	}
	for _, task := range d.tasks {
		next, err := d.batch(ctx, task)
		if err != nil {
			if ctx.Err() == nil {
				d.log.Warn("scheduled work was not done", "event", task.Event, "error", err)
			}
			return 0, false
		}
		delay = min(delay, next)
	}
	next, ok := d.resourceRound(ctx)
	return min(delay, next), ok
}

// batch runs one kind of task on the next keys, and returns the delay until more are due. An error
// is a failure of this node or of the cluster, never of a single key.
func (d *scheduler) batch(ctx context.Context, task *DueWork) (time.Duration, error) {
	view, err := d.cluster.View(ctx)
	if err != nil {
		return 0, err
	}
	cutoff := d.now().UnixMilli()
	suspended := view.Suspended()
	if suspended {
		cutoff = 0 // tasks that do not depend on a clock still run
	}
	keys := d.eligible(task.Find(view, cutoff, taskBatchSize+len(d.skipped)))
	if len(keys) > 0 && !suspended { // due by this node's clock, but the quorum's clocks decide
		cutoff = d.quorumTime(ctx)
		keys = d.eligible(task.Find(view, cutoff, taskBatchSize+len(d.skipped)))
	}
	switch {
	case len(keys) > 0:
	case suspended:
		return d.taskPoll, nil
	default:
		return d.next(view, task, cutoff), nil
	}
	failed := 0
	for _, key := range keys {
		err := d.runTask(ctx, task, key.Region, key.ID, cutoff)
		if isTransient(err) {
			return 0, err
		}
		if err == nil {
			continue
		}
		failed++
		if failed == 1 { // log once per batch, because many keys may fail for the same reason
			d.log.Error("scheduled work failed", "event", task.Event, "key", key.ARN(), "error", err)
		}
		d.skipped[*key] = time.Now().Add(taskBackoff)
	}
	return 0, nil
}

// eligible removes the keys that are in backoff.
func (d *scheduler) eligible(keys []*fsm.Key) []*fsm.Key {
	return slices.DeleteFunc(keys, func(k *fsm.Key) bool {
		_, skipped := d.skipped[*k]
		return skipped
	})
}

// quorumTime returns a time that both this node's clock and the clocks of a majority have passed.
// Tasks are due up to this time, and use it as their timestamp. It returns 0 while the time is
// unknown, and then only tasks that do not depend on a clock are due.
func (s *Service) quorumTime(ctx context.Context) int64 {
	passed, ok := s.cluster.Passed(ctx)
	if !ok {
		return 0
	}
	return min(passed.UnixMilli(), s.now().UnixMilli())
}

// next returns the delay until the earliest task is due.
func (d *scheduler) next(view *fsm.View, task *DueWork, cutoff int64) time.Duration {
	keys := d.eligible(task.Find(view, math.MaxInt64, 1+len(d.skipped)))
	switch {
	case len(keys) == 0:
		return d.taskPoll
	case cutoff == 0:
		return taskRetryDelay
	}
	at, _ := task.Due(keys[0])
	return time.Duration(min(at-cutoff, d.taskPoll.Milliseconds())) * time.Millisecond
}

// finishTask runs the task that an applied write requested, unless the scheduler has already run
// it. It returns the log index that the response depends on. It returns awstypes.ErrOutcomeUnknown if
// the task is left to the scheduler of this leader or the next.
func (s *Service) finishTask(ctx context.Context, r *Request, id string) (index uint64, err error) {
	task := s.tasks[slices.IndexFunc(s.tasks, func(w *DueWork) bool { return w.Event == r.op.Finishes })]
	for range maxAttempts {
		view, err := s.cluster.View(ctx)
		if err != nil {
			break
		}
		key, ok := view.Key(r.Region, id)
		if ok {
			at, due := task.Due(key)
			ok = due && at == 0
		}
		if !ok { // the scheduler may have run it, but not every node may serve that yet
			if s.cluster.Settle(ctx, view.MaxIndex()) != nil {
				break
			}
			return view.MaxIndex(), nil
		}
		if s.runTask(ctx, task, r.Region, id, 0) != nil {
			break
		}
	}
	return 0, awstypes.ErrOutcomeUnknown
}

// runTask runs the task on one key, if it is still due.
func (s *Service) runTask(ctx context.Context, task *DueWork, region, id string, cutoff int64) error {
	if s.auditLog.Healthy() != nil {
		return awstypes.ErrUnavailable
	}
	view, err := s.cluster.View(ctx) // each command needs a new View, whose read set becomes its preconditions
	if err != nil {
		return err
	}
	key, ok := view.Key(region, id)
	if !ok {
		return nil
	}
	if at, ok := task.Due(key); !ok || at > cutoff {
		return nil
	}
	now := cutoff // so that a wrong clock on this node cannot shift later dates
	if now == 0 {
		now = s.now().UnixMilli()
	}
	record := serviceEvent(task.Event, key, now)
	args, err := task.Plan(view, key, now, &record.Details)
	if err != nil {
		return err
	}
	if task.Affected != nil {
		record.Resources = append(record.Resources, task.Affected(view, key)...)
	}
	if task.Elsewhere != nil {
		record.Elsewhere = task.Elsewhere(view, key)
	}
	_, err = s.commitInternal(ctx, view, record, args)
	if errors.Is(err, errConflict) {
		return nil // the key has changed, and the next round examines it again
	}
	if err == nil && task.Then != nil {
		s.followUp(ctx, task, key)
	}
	return err
}

func (s *Service) followUp(ctx context.Context, task *DueWork, key *fsm.Key) {
	view, err := s.cluster.View(ctx)
	if err == nil {
		err = task.Then(view, key)
	}
	if err != nil {
		s.log.Warn("cleanup after scheduled work may be incomplete", "event", task.Event, "key", key.ARN(), "error", err)
	}
}

// serviceEvent starts the audit record of an event that kmsd itself causes on a key.
func serviceEvent(name string, key *fsm.Key, now int64) *audit.Record {
	return &audit.Record{
		EventID: NewUUID(), EventName: name, EventSource: audit.SourceKMS, Region: key.Region, Time: now,
		Resources: []audit.Resource{{Account: key.Account, ARN: key.ARN()}}, RecipientAccount: key.Account, ServiceEvent: true,
	}
}

// commitInternal replicates a command that kmsd itself decided from view, and writes its audit
// record. It returns the log entry's index. The error is errConflict if the state has changed
// since, an error of commit or record, or the state machine's rejection.
func (s *Service) commitInternal(ctx context.Context, view *fsm.View, record *audit.Record, args fsm.Args) (uint64, error) {
	result, index, err := s.commit(ctx, fsm.ReqKey{}, fsm.Meta{Time: record.Time, Reads: view.Reads()}, record, args)
	switch {
	case err != nil:
		return 0, err
	case result.Conflict:
		return 0, errConflict
	}
	if err := s.record(ctx, record, index); err != nil {
		return 0, err
	}
	if result.Err != nil {
		return index, result.Err
	}
	return index, nil
}

// wakeScheduler triggers a scan after a command was applied, because the command may have made a
// task due.
func (s *Service) wakeScheduler() {
	s.wakeJobs()
	select {
	case s.commandApplied <- struct{}{}:
	default:
	}
}
