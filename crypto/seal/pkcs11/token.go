package pkcs11

import (
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxProcesses is how many tasks a token runs concurrently.
	maxProcesses = 4
	// maxUses and maxChanges limit the callers that are waiting for a token. Check and Make count
	// as changes, because their callers are writes, which hold requests between nodes open.
	maxUses    = 256
	maxChanges = 16
	// callTimeout is how long a caller waits. It is shorter than the time after which a node
	// resends a write to the leader. A process has a longer timeout, so that a slow login still
	// benefits later callers.
	callTimeout = 3 * time.Second
	// discardTimeout is how long a key waits for its turn to be destroyed.
	discardTimeout = time.Minute
	// startPause is the pause between logins, so that a broken HSM does not keep the machine busy.
	startPause = 100 * time.Millisecond
	// missingKeyTTL is how long a missing key is remembered. Meanwhile, calls for it start no new
	// process.
	missingKeyTTL = 10 * time.Second
	// logInterval is the minimum time between two messages that a logLimiter allows.
	logInterval = 10 * time.Second
)

var (
	// ErrOverloaded is returned when too many callers are already waiting for a token.
	ErrOverloaded = errors.New("too many calls are waiting for the HSM")
	// ErrLate is returned when a token has timed out. It may still complete the task.
	ErrLate = errors.New("the HSM timed out")
)

// TokenConfig configures a Token. All fields except Timeout are required.
type TokenConfig struct {
	// URI names a token and no key, without "pkcs11:" in front.
	URI string
	// Program is the path of Program.
	Program string
	// Logger receives the causes of failed tasks, which tenants must not learn.
	Logger *slog.Logger
	// Timeout sets the time limits. Default: context.WithTimeout.
	Timeout func(context.Context, time.Duration) (context.Context, context.CancelFunc)
}

// A Token is a PKCS #11 token that holds the keys of custom key stores. It is accessed through a
// few helper processes, which start on demand and stay logged in. It is safe for concurrent use.
type Token struct {
	cfg   TokenConfig
	key   *Key
	login *login

	life       context.Context
	end        context.CancelFunc
	discarding sync.WaitGroup

	uses, changes, working, discards, logins semaphore
	idle                                     chan *process
	missing                                  sync.Map // labels that a new process recently failed to find
	warning, recovery                        logLimiter
}

// NewToken returns a token that works until Close, even if ctx is canceled. It does not contact the
// HSM.
func NewToken(ctx context.Context, cfg TokenConfig) (*Token, error) {
	key, pinFile, err := parseURI(cfg.URI)
	if err != nil {
		return nil, err
	}
	if key.named() {
		return nil, errors.New("the URI must identify a token, not a key: omit object and id")
	}
	if cfg.Timeout == nil {
		cfg.Timeout = context.WithTimeout
	}
	t := &Token{
		cfg: cfg, key: key, login: loginFor(key, pinFile), idle: make(chan *process, maxProcesses),
		uses: make(semaphore, maxUses), changes: make(semaphore, maxChanges),
		working: make(semaphore, maxProcesses), discards: make(semaphore, 1), logins: make(semaphore, 1),
	}
	t.life, t.end = context.WithCancel(context.WithoutCancel(ctx))
	return t, nil
}

// Close kills the processes. The log then names each key that Discard has not destroyed.
func (t *Token) Close() {
	t.end()
	t.discarding.Wait()
}

// HasPIN reports whether text is the PIN in the PIN file. It does not contact the HSM.
func (t *Token) HasPIN(text []byte) bool {
	pin, err := readPIN(t.login.pinFile)
	defer clear(pin.text)
	return err == nil && subtle.ConstantTimeCompare(pin.text, text) == 1
}

// Do runs a task on the token. The task's bytes must not be modified afterward. Do returns
// ErrOverloaded, ErrLate, a Failure, or another error if the HSM is not working.
func (t *Token) Do(ctx context.Context, task Task) ([]byte, error) {
	queue := t.uses
	if task.Op == Check || task.Op == Make {
		queue = t.changes
	}
	select {
	case queue <- struct{}{}:
		defer queue.release()
	default:
		return nil, ErrOverloaded
	}
	limited, cancel := t.cfg.Timeout(ctx, callTimeout)
	defer cancel()
	result, err := t.await(limited, task)
	if err != nil && ctx.Err() == nil && !errors.Is(err, WrongKey) && t.warning.allow() {
		t.cfg.Logger.Warn("an HSM operation failed", "operation", task.Op, "key", task.Label, "error", err)
	}
	return result, err
}

// Discard destroys a key in the background, and logs the outcome.
func (t *Token) Discard(label string) {
	t.discarding.Go(func() {
		ctx, cancel := t.cfg.Timeout(t.life, discardTimeout)
		defer cancel()
		err := t.discards.acquire(ctx)
		if err == nil {
			defer t.discards.release()
			_, err = t.await(ctx, Task{Op: Destroy, Label: label})
		}
		if err != nil {
			t.cfg.Logger.Warn("a deleted key may remain in its HSM", "key", label, "error", err)
			return
		}
		t.cfg.Logger.Info("a deleted key was destroyed in its HSM", "key", label)
	})
}

// await runs a task and waits for it until ctx is done. A task that has started keeps running, so
// that a caller that disconnects does not cost a process.
func (t *Token) await(ctx context.Context, task Task) ([]byte, error) {
	if err := t.working.acquire(ctx); err != nil {
		return nil, err
	}
	var result []byte
	done := make(chan error, 1)
	go func() {
		defer t.working.release()
		var err error
		result, err = t.work(task)
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return nil, ErrLate
	}
}

// work gives a task to an idle process and, if that fails, to a new one, because the idle process
// may have died or lost its session. Only a new process is trusted to report a missing key. An old
// one may have lost its login, or may not see a key that another process created, as happens with
// SoftHSM.
func (t *Token) work(task Task) ([]byte, error) {
	ctx, cancel := t.cfg.Timeout(t.life, processTimeout)
	defer cancel()
	var first error
	select {
	case p := <-t.idle:
		result, err := p.call(ctx, task)
		_, missing := t.missing.Load(task.Label)
		keep := isHealthy(err) && (missing || !errors.Is(err, NoKey))
		t.release(p, keep)
		if keep {
			return result, err
		}
		first = err
	default:
	}
	p, err := t.logIn(ctx)
	if errors.Is(err, DeviceError) { // the HSM is unreachable, which callers must not mistake for a failed task
		return nil, errors.New(err.Error())
	}
	if err != nil {
		return nil, err
	}
	result, err := p.call(ctx, task)
	if errors.Is(err, NoKey) {
		t.missing.Store(task.Label, nil)
		time.AfterFunc(missingKeyTTL, func() { t.missing.Delete(task.Label) })
	}
	t.release(p, isHealthy(err))
	if err == nil && !isHealthy(first) {
		t.recovered(first.Error())
	}
	return result, err
}

// recovered logs an error that the caller does not see, because a retry has succeeded.
func (t *Token) recovered(cause string) {
	if t.recovery.allow() {
		t.cfg.Logger.Warn("an HSM failed once, and the retry succeeded", "error", cause)
	}
}

// isHealthy reports whether a process that returned err is still usable.
func isHealthy(err error) bool {
	return err == nil || errors.Is(err, WrongKey) || errors.Is(err, NoKey)
}

// release keeps a process for the next task or kills it.
func (t *Token) release(p *process, keep bool) {
	if keep {
		t.idle <- p
	} else {
		p.kill()
	}
}

// logIn starts a process and lets it log in.
func (t *Token) logIn(ctx context.Context) (p *process, err error) {
	if err := t.logins.acquire(ctx); err != nil {
		return nil, err
	}
	defer time.AfterFunc(startPause, t.logins.release)
	err = t.login.attempt(ctx, func(pin []byte) (err error) {
		if p, err = start(t.life, t.cfg.Program, t.recovered); err != nil {
			return err
		}
		if _, err = p.call(ctx, Request{Key: t.key, PIN: pin, Stay: true}); err != nil {
			p.kill()
		}
		return err
	})
	return p, err
}

// A semaphore limits concurrency to its capacity.
type semaphore chan struct{}

func (p semaphore) acquire(ctx context.Context) error {
	if ctx.Err() != nil {
		return ErrLate
	}
	select {
	case p <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ErrLate
	}
}

func (p semaphore) release() { <-p }

// A logLimiter allows one message per logInterval.
type logLimiter struct{ last atomic.Pointer[time.Time] }

func (r *logLimiter) allow() bool {
	last := r.last.Load()
	return (last == nil || time.Since(*last) >= logInterval) && r.last.CompareAndSwap(last, new(time.Now()))
}
