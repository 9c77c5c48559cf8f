package fsm

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Machine is the replicated state machine of one node. The package comment says
// which goroutine may call what.
type Machine struct {
	published atomic.Pointer[root]
	// Only the applying goroutine uses the fields below.
	state state
	// stopped is the first fatal error. After it nothing is applied.
	stopped error
}

// Result is the outcome of a command. At most one of Err, Conflict, Repeat and Fatal is
// set. None of them is set if the command was applied.
type Result struct {
	// Index is the log index at which the command was applied. For a retry, it is the index of the
	// first application.
	Index uint64
	// Err is a refusal by the rules of KMS or IAM. Nothing has changed, except that the
	// audit record of the command is pending.
	Err *awstypes.Error
	// Conflict is set if a precondition did not hold, or if an identifier that the leader generated
	// is taken. Nothing has changed.
	Conflict bool
	// Erased are the IDs of the keys and access keys whose secrets an applied command destroyed.
	Erased []string
	// Replaced is set if an applied command replaced the tables of all accounts, with
	// whatever secrets they had.
	Replaced bool
	// Repeat is set if the command is a retry. It is the idempotency record of the first
	// application of the same ReqKey, or of an attempt that has overtaken this one. Nothing has changed.
	Repeat *IdempotencyRecord
	// Fatal is set if the command could not be interpreted or applied. The node must stop.
	// Nothing has changed, and later commands change nothing either. The error never quotes the
	// entry. It wraps ErrUnknownCommand, ErrUndecodable, ErrInconsistent or ErrPanic.
	Fatal error
}

// New returns an empty machine at index 0, which expects Genesis.
func New() *Machine {
	m := &Machine{state: state{epoch: 1}}
	m.published.Store(m.state.freeze())
	return m
}

// Apply applies the command of log entry index and publishes the state. Indexes
// must ascend.
func (m *Machine) Apply(index uint64, cmd Command) Result {
	r := m.apply(index, cmd)
	m.publish()
	return r
}

// ApplyBatch applies commands in order and publishes the state once, after the last one. If
// a command is fatal, neither it nor the following ones are applied, and their results all
// have its error. After a panic, that goes for the whole batch.
func (m *Machine) ApplyBatch(indexes []uint64, cmds []Command) []Result {
	if len(indexes) != len(cmds) {
		panic("kmsd: a batch has as many indexes as commands")
	}
	results := make([]Result, len(cmds))
	for i := range cmds {
		results[i] = m.apply(indexes[i], cmds[i])
	}
	for i, index := range indexes {
		if index > m.state.index {
			results[i] = Result{Index: index, Fatal: m.stopped}
		}
	}
	m.publish()
	return results
}

// Skip advances the index over a log entry that is no command, such as a change of the Raft
// configuration.
func (m *Machine) Skip(index uint64) {
	if m.stopped == nil && index > m.state.index {
		m.state.index = index
		m.publish()
	}
}

// Index returns the log index of the published state. After Index has returned i, every
// View that is opened has all changes up to i.
func (m *Machine) Index() uint64 { return m.published.Load().index }

// View opens a view of the published state for one request.
func (m *Machine) View() *View { return newView(m.published.Load()) }

// Digest returns the digest of the published state: SHA-256 over the digests of
// the shards in order. Equal states have equal digests. The index is not part of
// it. Only shards that changed since the last digest are hashed again.
func (m *Machine) Digest() [32]byte { return m.published.Load().digest() }

func (m *Machine) publish() { m.published.Store(m.state.freeze()) }

func (m *Machine) apply(index uint64, cmd Command) Result {
	if m.stopped != nil {
		return Result{Index: index, Fatal: m.stopped}
	}
	r, err := m.decideOrRevert(index, cmd)
	if err != nil {
		m.stopped = fmt.Errorf("applying log entry %d (command type %d version %d, %d bytes): %w",
			index, cmd.Type, cmd.Version, len(cmd.Body), err)
		return Result{Index: index, Fatal: m.stopped}
	}
	m.state.index = index
	return r
}

// decide applies a command to the state, or returns why it cannot. It checks for a retry before it
// checks the preconditions, because the first application has changed the records that they refer
// to.
func (m *Machine) decide(index uint64, cmd Command) (Result, error) {
	s := &m.state
	e, ok := commands.find(cmd.Type, cmd.Version)
	if !ok {
		return Result{}, ErrUnknownCommand
	}
	if index <= s.index {
		return Result{}, fmt.Errorf("%w: the state is at index %d", ErrInconsistent, s.index)
	}
	if len(cmd.Body) > MaxBody {
		return Result{}, fmt.Errorf("%w: more than %d bytes", ErrUndecodable, MaxBody)
	}
	meta, args, err := e.open(cmd.Body)
	if err != nil {
		return Result{}, err
	}
	t := &txn{state: s, index: index, meta: meta, now: max(s.time, meta.Time), time: max(s.time, cmp.Or(meta.StateTime, meta.Time))}
	once, late := s.earlierAttempt(cmd.ReqKey, meta.Attempt, t.time)
	if once != nil {
		s.prunePendingAudit(meta.Recorded, index)
		return Result{Index: once.Index, Repeat: once}, nil
	}
	if late != nil {
		return t.finish(cmd.ReqKey, late), nil
	}
	if !s.preconditionsHold(meta.Reads) {
		s.prunePendingAudit(meta.Recorded, index)
		return Result{Index: index, Conflict: true}, nil
	}
	refusal, err := e.apply(t, args)
	if err != nil {
		return Result{}, err
	}
	return t.finish(cmd.ReqKey, refusal), nil
}

// finish commits or drops the changes that an apply function collected.
func (t *txn) finish(key ReqKey, refusal *awstypes.Error) Result {
	s := t.state
	r := Result{Index: t.index, Err: refusal, Conflict: t.conflict}
	if refusal == nil && !t.conflict {
		t.commit(key)
		r.Erased, r.Replaced = t.erased, t.staged != nil
	}
	s.prunePendingAudit(t.meta.Recorded, t.index)
	if len(t.meta.Audit) > 0 && !t.conflict {
		s.put(tableAudit, t.index, newPendingAudit(t.index, t.meta.Audit, refusal))
	}
	if t.checkpoint {
		s.setCheckpoint(t.index)
	}
	return r
}
