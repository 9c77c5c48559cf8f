package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/volume"
)

// A Config says where and how a Log writes. Zero values select the defaults.
type Config struct {
	// Dir holds the files. It is made with mode 0700 if it is absent. Required. One
	// Log at a time may use it.
	Dir string
	// StateDir, if set, is a directory outside Dir in which the log remembers its files and its last
	// line. If they disappear, the log continues after that line and reports them; see Log.Missing.
	StateDir string
	// OnRestore, if set, is called by Open when missing files are back. After an error they still
	// count as missing.
	OnRestore func() error
	// Node is the node's name, which is added to each record as the field kmsdNode unless it is
	// empty.
	Node string
	// Sync makes Append wait for fsync. Otherwise a power failure can lose the records of the last
	// SyncInterval, although a process crash loses none.
	Sync bool
	// MaxFileBytes is the size at which the next file is started. Default 64 MiB.
	MaxFileBytes int64
	// MaxQueue is the number of records that may wait to be written. Further callers block until
	// the queue has space or their context is done. Default 4,096.
	MaxQueue int
	// SyncInterval is the interval between fsyncs, unless Sync is set, and between updates of StateDir.
	// Default 1 s.
	SyncInterval time.Duration
	// Now is the clock, used for file names and to detect a hung disk. Default time.Now.
	Now func() time.Time
	// Logger receives failures and reports of crash recovery. By default they are discarded.
	Logger *slog.Logger
	// Registerer, if set, receives the log's metrics while it is open.
	Registerer prometheus.Registerer
	// Retention sets the retention limits. By default everything is kept.
	Retention Retention
	// RetentionTime returns the time by which files exceed Retention.Age. Default Now.
	RetentionTime func() time.Time
	// LatestTime, if set, returns the time by other sources than Now. If that is much later, new files are
	// named by it, because a name that is too old would make the previous file expire early.
	LatestTime func() time.Time
	// OwnEvent returns a new service event for a retention record, with EventID, Region, Time and
	// RecipientAccount set. While it returns nil, nothing is deleted. Required with Retention.
	OwnEvent func() *audit.Record
	// Room reports the disk space of a directory's volume. Default volume.Measure.
	Room func(dir string) volume.Room

	open func(path string, create bool) (file, error)
	// mirror is set for a Mirror's log.
	mirror bool
}

func (c Config) withDefaults() Config {
	if c.MaxFileBytes <= 0 {
		c.MaxFileBytes = defaultMaxFileBytes
	}
	if c.MaxQueue <= 0 {
		c.MaxQueue = 4096
	}
	if c.SyncInterval <= 0 {
		c.SyncInterval = time.Second
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.RetentionTime == nil {
		c.RetentionTime = c.Now
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.open == nil {
		c.open = openAppend
	}
	if c.Room == nil {
		c.Room = volume.Measure
	}
	return c
}

// ErrUnhealthy is returned when the log cannot store records: a write or an fsync has failed, or
// has been hanging for 10 s. The caller must refuse the call.
var ErrUnhealthy = errors.New("kmsd: the audit log cannot store records")

// ErrClosed is returned after Close.
var ErrClosed = errors.New("kmsd: the audit log is closed")

// stallLimit is how long a write or an fsync may take before the log counts as
// unhealthy. A disk that hangs reports no error.
const stallLimit = 10 * time.Second

// A Log appends records to files in one directory. All methods may be called
// from any goroutine.
type Log struct {
	cfg     Config
	dir     *os.File // holds the lock
	metrics *metrics
	start   time.Time

	inventory  *inventory  // nil without Config.StateDir
	syncedEnds chan logEnd // see saveEnds

	queue      chan *entry
	reopening  chan chan error
	checking   chan struct{}  // see requestFileCheck
	probing    chan struct{}  // see Probe
	closing    chan struct{}  // closed by Close
	stopped    chan struct{}  // closed by the writer when it is done
	background sync.WaitGroup // syncEvery, saveEnds and maintainFiles
	closeOnce  sync.Once
	closeErr   error // owned by closeOnce

	entries sync.Pool // of *entry
	failure atomic.Pointer[failure]
	// useReserve lets the log use the disk space that it normally leaves free, in order to delete
	// files.
	useReserve     atomic.Bool
	announcedStart uint64                   // owned by maintainFiles: the first line according to the last retention record
	dated          uint64                   // owned by maintainFiles: the first line of the last file that expired has read
	datedUntil     time.Time                // owned by maintainFiles: the time of its newest record
	merged         uint64                   // owned by maintainFiles: the first line of the last file that mergeFiles has handled
	evicted        time.Time                // owned by maintainFiles: when Retention.Bytes last deleted files
	forecasted     *listing                 // owned by maintainFiles: what eviction is based on
	eviction       atomic.Pointer[Eviction] // nil: none is expected
	breaks         atomic.Pointer[[]string] // see Breaks
	write          stall
	fsync          stall
	batch          stall // all the steps of one commit

	w       writer // owned by the writer's goroutine
	current atomic.Pointer[segment]
	synced  atomic.Uint64 // the last line that syncEvery has synced

	headMu   sync.Mutex
	head     chain         // guarded by headMu
	end      logEnd        // guarded by headMu; see knownEnd
	finished []fileSpan    // guarded by headMu; the closed files that the inventory lacks
	grown    chan struct{} // guarded by headMu; closed when lines are added; nil if there is no waiter

	holdsMu sync.Mutex
	holds   map[string]*Hold // guarded by holdsMu
}

// A failure is why the log refuses records.
type failure struct{ err error }

// An entry is a record on its way to the writer.
type entry struct {
	line   []byte
	ends   []int      // where each line of a record ends in line
	linked *linked    // nil for a record, which gets its link when it is written
	done   chan error // capacity 1: the writer never waits for an appender
	timer  *time.Timer
}

// maxPooledLine bounds the line buffers that are kept for reuse, in bytes.
const maxPooledLine = 16 << 10

// Open opens the log in cfg.Dir, or creates it. It checks the newest file and continues the chain
// after its last complete record. Anything that a crash left after that record is moved to a
// separate file. If the newest file is damaged or was modified, it stays as it is for Verify to
// report, and the log continues in a new file; see Log.Breaks. Open fails if
// another Log is using the directory. If the volume is not writable, for example because less than
// 16 MiB is free, the Log opens but refuses records until Reopen succeeds.
func Open(cfg Config) (*Log, error) {
	l := &Log{
		cfg:        cfg.withDefaults(),
		reopening:  make(chan chan error),
		checking:   make(chan struct{}, 1),
		probing:    make(chan struct{}, 1),
		syncedEnds: make(chan logEnd, 1),
		closing:    make(chan struct{}),
		stopped:    make(chan struct{}),
	}
	l.queue = make(chan *entry, l.cfg.MaxQueue)
	l.start = l.cfg.Now()
	l.entries.New = func() any { return &entry{done: make(chan error, 1), timer: time.NewTimer(usualWait)} }
	if err := l.acquire(); err != nil {
		return nil, fmt.Errorf("opening audit log: %w", err)
	}
	l.loadBreaks()
	l.inventory.check()
	l.inventory.setOpen(true)
	go l.run()
	if l.inventory != nil {
		l.background.Go(l.saveEnds)
	}
	if !l.cfg.Sync || l.inventory != nil {
		l.background.Go(l.syncEvery)
	}
	l.background.Go(l.maintainFiles)
	return l, nil
}

// acquire takes the lock, opens the file and registers the metrics. On failure it releases them
// all.
func (l *Log) acquire() (err error) {
	if err := durable.MkdirAll(l.cfg.Dir); err != nil {
		return err
	}
	if l.dir, err = lockDir(l.cfg.Dir); err != nil {
		return err
	}
	if l.cfg.StateDir != "" {
		l.inventory = openInventory(&l.cfg)
		l.end = l.inventory.head.End
		l.w.crashed = l.inventory.head.Open
	}
	if err = l.resume(); isVolumeError(err) {
		_ = l.fail("opening the log", err) // reported by Healthy
		err = nil
	}
	if err == nil {
		l.metrics, err = newMetrics(l.cfg.Registerer, func() bool { return l.Healthy() != nil })
	}
	if err != nil {
		return errors.Join(err, l.closeFiles())
	}
	return nil
}

func (l *Log) closeFiles() error {
	var err error
	if seg := l.current.Load(); seg != nil {
		err = seg.close()
	}
	return errors.Join(err, durable.UnlockAndClose(l.dir))
}

// Append writes a record, its copies, cross-Region records and subcalls. It returns nil once the
// kernel has all of their lines, or with Config.Sync, once the disk has. Records that are waiting at the
// same time share one write. Append does not retain r. After an error, some of the lines may have
// been written.
//
// After an error the caller must not return the result of the call that the record describes. The
// errors are ErrUnhealthy, ErrClosed, ErrTooLarge and the context's error. ctx bounds only the
// wait: a record that is already queued may still be written.
func (l *Log) Append(ctx context.Context, r *audit.Record) error {
	if err := l.Healthy(); err != nil {
		return err
	}
	e := l.entries.Get().(*entry)
	e.line, e.ends = r.AppendLines(e.line[:0], e.ends[:0], l.cfg.Node)
	if e.tooLarge() {
		return audit.ErrTooLarge
	}
	if err := l.enqueue(ctx, e); err != nil {
		return err
	}
	return l.await(ctx, e)
}

// lineAt returns one of the entry's lines.
func (e *entry) lineAt(i int) []byte {
	if i == 0 {
		return e.line[:e.ends[0]]
	}
	return e.line[e.ends[i-1]:e.ends[i]]
}

func (e *entry) tooLarge() bool {
	for i := range e.ends {
		if len(e.lineAt(i))+maxLink > maxLine {
			return true
		}
	}
	return false
}

func (l *Log) enqueue(ctx context.Context, e *entry) error {
	select {
	case l.queue <- e:
		return nil
	default:
	}
	select {
	case l.queue <- e:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for buffer space in the audit log: %w", context.Cause(ctx))
	case <-l.stopped:
		return ErrClosed
	}
}

// usualWait is how long await ignores its context. A call's context creates a timer when it is first
// watched, which costs more than reusing one.
const usualWait = 20 * time.Millisecond

func (l *Log) await(ctx context.Context, e *entry) error {
	// Yield, so that the writer runs on this CPU and has usually finished by the time this
	// goroutine resumes. Blocking and being woken costs more.
	runtime.Gosched()
	select {
	case err := <-e.done:
		return l.finish(e, err)
	default:
	}
	e.timer.Reset(usualWait)
	select {
	case err := <-e.done:
		e.timer.Stop()
		return l.finish(e, err)
	case <-e.timer.C:
	}
	select {
	case err := <-e.done:
		return l.finish(e, err)
	case <-ctx.Done():
		return fmt.Errorf("waiting for the audit log: %w", context.Cause(ctx))
	case <-l.stopped:
	}
	select {
	case err := <-e.done:
		return l.finish(e, err)
	default: // it was queued after the writer had exited
		return ErrClosed
	}
}

// finish recycles an entry that the writer is done with.
func (l *Log) finish(e *entry, err error) error {
	if cap(e.line) <= maxPooledLine {
		l.entries.Put(e)
	}
	return err
}

// Healthy returns nil if Append can be expected to succeed, and otherwise why
// not: ErrUnhealthy with its cause, or ErrClosed. It costs no I/O. A write must
// not be proposed while it returns an error.
func (l *Log) Healthy() error {
	if f := l.failure.Load(); f != nil {
		return f.err
	}
	if d := max(l.write.duration(l), l.fsync.duration(l)); d > stallLimit {
		return fmt.Errorf("%w: the disk has not responded for %v", ErrUnhealthy, d.Round(time.Second))
	}
	select {
	case <-l.closing:
		return ErrClosed
	default:
		return nil
	}
}

// Blocked returns how long the disk has kept the current records or a Probe waiting, or 0 if nothing waits.
// It costs no I/O.
func (l *Log) Blocked() time.Duration { return max(l.batch.duration(l), l.write.duration(l)) }

// Head returns the sequence number (0 if none) and SHA-256 of the last line written. If they are
// stored elsewhere, they can later prove that the log was not truncated before that line.
func (l *Log) Head() (seq uint64, hash [32]byte) {
	l.headMu.Lock()
	defer l.headMu.Unlock()
	return l.head.seq, l.head.hash
}

// Wait returns nil as soon as the log has a line with a sequence number greater than after.
// Otherwise it returns ErrClosed or the context's error. Callers that can process lines in batches
// should pause before waiting again, because each wait costs the writer a wake-up.
func (l *Log) Wait(ctx context.Context, after uint64) error {
	for {
		grown := l.growth(after)
		if grown == nil {
			return nil
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.closing:
			return ErrClosed
		}
	}
}

// growth returns nil if the log has a line later than after, and otherwise a channel that is closed
// when lines are added.
func (l *Log) growth(after uint64) <-chan struct{} {
	l.headMu.Lock()
	defer l.headMu.Unlock()
	if l.head.seq > after {
		return nil
	}
	if l.grown == nil {
		l.grown = make(chan struct{})
	}
	return l.grown
}

// Reopen recovers from a failure. It opens the files again, as Open does, and continues after the
// last complete record. Lines whose Append failed but which were completely written are kept. On an
// error the log stays unhealthy. Reopen does nothing to a healthy log.
func (l *Log) Reopen(ctx context.Context) error {
	done := make(chan error, 1)
	select {
	case l.reopening <- done:
	case <-ctx.Done():
		return fmt.Errorf("reopening audit log: %w", context.Cause(ctx))
	case <-l.stopped:
		return ErrClosed
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("reopening audit log: %w", context.Cause(ctx))
	}
}

// Close writes what is waiting, syncs and closes the files. Later Appends return
// ErrClosed. Closing again returns the same result.
func (l *Log) Close() error {
	l.closeOnce.Do(func() {
		close(l.closing)
		<-l.stopped
		l.background.Wait()
		l.closeErr = l.closeFiles()
		if l.closeErr == nil && l.failure.Load() == nil {
			l.saveEnd(l.knownEnd())
			l.inventory.setOpen(false)
		}
		l.metrics.unregister(l.cfg.Registerer)
		forgetListing(l.cfg.Dir)
	})
	return l.closeErr
}
