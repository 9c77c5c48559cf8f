package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto/attestation"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

// Cluster is the interface to the node that the service runs on. Expected errors are the sentinels
// of package awstypes. Anything else is a fault of this node.
type Cluster interface {
	// Propose replicates a command, on the leader only. It returns when the command has been
	// applied here and by every member that could serve a read. awstypes.ErrNotLeader and
	// awstypes.ErrUnavailable mean that nothing was proposed, and awstypes.ErrOutcomeUnknown that it may have
	// been. A *awstypes.Error is the response to the call: nothing was proposed, and an immediate retry
	// would fail in the same way.
	Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, uint64, error)
	// Forward sends the bytes to Execute on the leader, which may be this node. While the outcome
	// is unknown, it retries with the same bytes, unless isAbandoned is set and returns true.
	Forward(ctx context.Context, call []byte, isAbandoned func() bool) ([]byte, error)
	// View returns the state, after proving that it is fresh.
	View(ctx context.Context) (*fsm.View, error)
	// Settle is the read barrier. It waits until every node serves the state up to the index.
	Settle(ctx context.Context, index uint64) error
	// Ready returns nil if View would succeed immediately, and otherwise the reason.
	Ready() error
	// Passed asks the members for the latest time that the wall clocks of a majority of
	// them are known to have passed. ok is false when that is not known, as on every node
	// but the leader.
	Passed(ctx context.Context) (t time.Time, ok bool)
}

// Keys is the keyring.
type Keys interface {
	// Open decrypts a secret in a replicated record.
	Open(purpose, id string, sealed []byte) ([]byte, error)
	// Blind keys a hash with the term that Current returns.
	Blind(hash []byte) []byte
	Current() uint32
	// IsCurrent reports whether a secret is sealed with that term.
	IsCurrent(sealed []byte) bool
}

// AuditLog is the durable audit log.
type AuditLog interface {
	// Append returns when the record has been written.
	Append(ctx context.Context, r *audit.Record) error
	// Synced returns the sequence numbers of the last line that is on the disk, and of the last one written.
	Synced() (synced, written uint64)
	// Healthy returns nil while records can be written.
	Healthy() error
}

// Config configures a Service. Cluster, Keys, AuditLog, Logger and Now are required, and so is Managed
// if one of Rows uses AWS managed keys. The other fields are optional.
type Config struct {
	Cluster    Cluster
	Keys       Keys
	AuditLog   AuditLog
	Operations []*Operation
	// StaleView returns a stale View while the node serves one, and otherwise nil. It may be nil.
	StaleView func() *fsm.View
	// RefusesExpired reports whether wrong clocks have paused the deletion of expired values, which must
	// then be refused. It is given a request's state and time. It may be nil.
	RefusesExpired func(view *fsm.View, now int64) bool
	// SocketCustody refuses the custody calls (Traits.Custody) unless they arrive at the admin socket.
	SocketCustody bool
	// Fenced returns an error while the node must serve only its local operator. It may be nil.
	Fenced func() error
	// WhileUnfenced runs work whenever Fenced returns nil, until its context is done. It may be nil.
	WhileUnfenced func(ctx context.Context, work func(context.Context))
	Due           []*DueWork
	// Tasks are the scheduled tasks on resources other than keys.
	Tasks []*Task
	// Job is the scheduled work that calls other servers. It may be nil.
	Job *Job
	// Managed creates AWS managed keys.
	Managed MakeManaged
	// Refused, if set, is told of each RefusedUse and its time in milliseconds. It must not block.
	Refused func(use RefusedUse, now int64)
	// Invalid, if set, counts the calls with invalid tokens and revoked credentials.
	Invalid *invalidcred.Counter
	// Preset, if set, may choose the ID and material of what a call creates. A server never sets it.
	Preset func(*Call) *Preset
	Logger *slog.Logger
	Now    func() time.Time
	// DuePoll is how often the leader scans for scheduled tasks when no command was applied and no
	// known due time has arrived. The default is a minute.
	DuePoll time.Duration
	// UsageEvery is the interval between GatherUsage's rounds. The default is a minute.
	UsageEvery time.Duration
	// Drain is added to the timeout for leaving the cluster, because a leaving node first waits for
	// clients to move to other nodes.
	Drain time.Duration
	// Answer serves, on the leader, the queries that nodes send with AskLeader. It may be nil if
	// there are none.
	Answer func(ctx context.Context, question []byte) ([]byte, error)
	// Roots are the root certificates that attestation documents must chain to. Nil refuses
	// every document.
	Roots *attestation.Roots
	// Registerer gets the metrics. Nil means that they are not registered.
	Registerer prometheus.Registerer
}

// Service serves authenticated calls. It is safe for concurrent use.
type Service struct {
	cluster   Cluster
	keys      Keys
	staleView func() *fsm.View
	fenced    func() error
	unfenced  func(context.Context, func(context.Context))
	auditLog  AuditLog
	roots     *attestation.Roots
	ops       map[opKey]*Operation
	// knownActions returns the result of actions, which is computed once and must not be modified.
	knownActions func() []string
	// actionIndex returns the result of indexActions, in the same way.
	actionIndex func() map[string]action
	log         *slog.Logger
	now         func() time.Time
	throttle    *throttle
	pools       pools
	// heavyWorks are the results of Heavy.
	heavyWorks     heavyWorks
	metrics        *metrics
	policies       policyCache
	recorded       durableIndexes
	writeLines     writeLines
	overdue        overdueWrites
	unrecorded     atomic.Uint64 // the index of the last command whose audit record timed out, or 0
	tasks          []*DueWork
	resourceTasks  []*Task
	job            *Job
	jobsChanged    chan struct{} // holds a token when a command was applied or a run has ended
	makeManaged    MakeManaged
	preset         func(*Call) *Preset
	queryHandler   func(ctx context.Context, question []byte) ([]byte, error)
	taskPoll       time.Duration
	drain          time.Duration
	commandApplied chan struct{} // holds a token when a command was applied
	lastUse        *lastUseLog
	secretReads    secretReadLog
	refused        func(RefusedUse, int64)
	invalid        *invalidcred.Counter // may be nil

	lastUseInterval time.Duration // between GatherUsage's rounds

	refusesExpired func(*fsm.View, int64) bool // may be nil
	socketCustody  bool
}

type opKey struct{ service, name string }

// New returns a service. It panics if two descriptors are for the same operation, or if the metrics
// are already registered.
func New(cfg Config) *Service {
	s := &Service{
		cluster: cfg.Cluster, keys: cfg.Keys, auditLog: cfg.AuditLog, log: cfg.Logger, now: cfg.Now, roots: cfg.Roots,
		ops:   make(map[opKey]*Operation, len(cfg.Operations)),
		tasks: cfg.Due, resourceTasks: cfg.Tasks, makeManaged: cfg.Managed, preset: cfg.Preset, queryHandler: cfg.Answer,
		taskPoll: cmp.Or(cfg.DuePoll, defaultTaskPoll), drain: cfg.Drain, commandApplied: make(chan struct{}, 1),
		fenced: cfg.Fenced, unfenced: cfg.WhileUnfenced, job: cfg.Job, jobsChanged: make(chan struct{}, 1),
		refused: cfg.Refused, lastUse: newLastUseLog(), lastUseInterval: cmp.Or(cfg.UsageEvery, defaultLastUseInterval),
		policies: policyCache{maxBytes: maxCompiled}, recorded: durableIndexes{trail: cfg.AuditLog},
		throttle: newThrottle(cfg.Now), pools: newPools(int64(runtime.GOMAXPROCS(0))),
	}
	if s.staleView = cfg.StaleView; s.staleView == nil {
		s.staleView = func() *fsm.View { return nil }
	}
	s.refusesExpired = cfg.RefusesExpired
	s.socketCustody = cfg.SocketCustody
	s.invalid = cfg.Invalid
	s.knownActions = sync.OnceValue(s.actions)
	s.actionIndex = sync.OnceValue(s.indexActions)
	s.metrics = newMetrics(cfg.Registerer, &s.pools, s.throttle)
	for _, op := range cfg.Operations {
		k := opKey{op.Service, op.Name}
		if s.ops[k] != nil {
			panic("kmsd: operation " + op.Name + " described twice")
		}
		s.ops[k] = op
	}
	return s
}

// Knows reports whether the operation of the AWS service is served.
func (s *Service) Knows(service, operation string) bool {
	return s.ops[opKey{service, operation}] != nil
}

// Unsigned reports whether the operation is served, and is called without a signature.
func (s *Service) Unsigned(service, operation string) bool {
	op := s.ops[opKey{service, operation}]
	return op != nil && op.Unsigned()
}

// Routed returns the operations of the admin API, ordered by name.
func (s *Service) Routed() []*Operation {
	ops := slices.DeleteFunc(slices.Collect(maps.Values(s.ops)), func(op *Operation) bool { return op.Declared == nil })
	slices.SortFunc(ops, func(a, b *Operation) int { return cmp.Compare(a.Name, b.Name) })
	return ops
}

// Ready returns nil if this node can serve requests, and otherwise the reason.
func (s *Service) Ready(context.Context) error {
	if err := s.Records(); err != nil {
		return err
	}
	return s.cluster.Ready()
}

// Records reports the audit log's health. It returns nil if the log can be written, and otherwise
// the reason. The error names no files, because anyone can query a node's readiness.
func (s *Service) Records() error {
	err := s.auditLog.Healthy()
	if err == nil {
		return nil
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Errorf("the audit log cannot be written: %w", errno)
	}
	return errors.New("the audit log cannot be written")
}

// clientError converts err with awstypes.AsError, and logs errors that clients must not see.
func (s *Service) clientError(c *Call, err error) *awstypes.Error {
	e, known := awstypes.AsError(err)
	if !known {
		s.log.Error("request failed", "operation", c.Operation, "requestID", c.RequestID, "error", err)
	}
	return e
}

// isTransient reports whether err is a temporary condition of the cluster rather than a response to
// the call.
func isTransient(err error) bool {
	return errors.Is(err, awstypes.ErrNotLeader) || errors.Is(err, awstypes.ErrUnavailable) || errors.Is(err, awstypes.ErrOutcomeUnknown)
}
