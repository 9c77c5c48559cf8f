package accesscmd

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// IAM has no conditional writes, so commands take turns. A command adds a lock tag with a random name to
// the principal, and holds the lock if it then reads no other. Of two commands, the later always sees
// the earlier one's tag. Each command measures time only by its own clock.
const (
	lockTagPrefix = "kmsd:app-lock-"
	// lockTimeout limits how long a command uses its lock.
	lockTimeout = 30 * time.Second
	// lockExpiry is how long a command watches another's tag before it removes it. The margin over
	// lockTimeout is for a write that was still on its way.
	lockExpiry = time.Minute
	// maxLockWait outlasts a killed command's lock. It is for commands that have other work too.
	maxLockWait = 2 * lockExpiry

	firstLockPoll = 200 * time.Millisecond
	maxLockPoll   = 10 * time.Second
)

// A change reads and writes an identity. It must make its calls with the given context.
type change func(context.Context) error

// withLock runs a change while no other command changes the identity. It refreshes a.entity first.
// If the lock is refused, it only warns: a full quota or a denied tag must not prevent a revocation.
func (a *identity) withLock(ctx context.Context, run change) error {
	ran, err := a.lockAndRun(ctx, run)
	if ran || kmsclient.Code(err) == "" || missing(err) {
		return err
	}
	a.unlocked = true
	a.note("Warning: continuing without the lock, so run no other command for %s meanwhile: %v", a.name(), err)
	if err := a.refresh(ctx); err != nil {
		return err
	}
	return run(ctx)
}

func (a *identity) lockAndRun(ctx context.Context, run change) (ran bool, err error) {
	for !ran && err == nil {
		if err = a.awaitUnlocked(ctx); err == nil {
			ran, err = a.tryLock(ctx, run)
		}
	}
	if !ran {
		err = fmt.Errorf("locking the %s: %w", a.noun, err)
	}
	return ran, err
}

// tryLock does not run the change if another command wants the lock too.
func (a *identity) tryLock(ctx context.Context, run change) (ran bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock := lockTagPrefix + rand.Text()
	// A caller who may tag but not untag would leave the lock behind.
	if err := a.removeLock(ctx, lock); err != nil {
		return false, err
	}
	err = a.call(ctx, "iam:Tag%s", input{"Tags": []input{tag(lock, "")}}, nil)
	if kmsclient.OutcomeOf(err) == kmsclient.Refused {
		return false, err
	}
	defer a.unlock(ctx, lock)
	if err == nil {
		err = a.refresh(ctx)
	}
	if err != nil || !slices.Equal(a.locks(), []string{lock}) {
		return false, err
	}
	return true, run(ctx)
}

func (a *identity) unlock(ctx context.Context, lock string) {
	if a.deleted {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if err := a.removeLock(ctx, lock); err != nil && !missing(err) {
		a.note("Warning: the next change of %s will wait a minute, because its lock could not be removed: %v", a.name(), err)
	}
}

func (a *identity) removeLock(ctx context.Context, lock string) error {
	if err := a.call(ctx, "iam:Untag%s", input{"TagKeys": []string{lock}}, nil); err != nil {
		return err
	}
	a.Tags = slices.DeleteFunc(a.Tags, func(t storedTag) bool { return t.Key == lock })
	return nil
}

// awaitUnlocked waits until the principal has no lock tags, and removes those that expire.
func (a *identity) awaitUnlocked(ctx context.Context) error {
	firstSeen := map[string]time.Time{}
	for pause := firstLockPoll; len(a.locks()) > 0; pause = min(2*pause, maxLockPoll) {
		if pause == firstLockPoll {
			a.noteWaiting()
		}
		if !sleep.For(ctx, pause/2+mathrand.N(pause/2)) { // random, so that two commands do not collide again
			return ctx.Err()
		}
		for _, lock := range a.locks() {
			if firstSeen[lock].IsZero() {
				firstSeen[lock] = time.Now()
			}
			if time.Since(firstSeen[lock]) < lockExpiry {
				continue
			}
			if err := a.removeLock(ctx, lock); err != nil {
				return err
			}
		}
		if err := a.refresh(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (a *identity) noteWaiting() {
	a.note("Waiting for another command that changes %s. If that was killed, this takes a minute.", a.name())
	if team := a.runner().Team; team != "" {
		a.note("If its team keeps it locked, an administrator can run: kmsd app update %s --remove-team %s", a.name(), safetext.ShellWord(team))
	}
}

// verify checks that a change without the lock has lasted. A command that holds the lock may have read the
// identity before the change, and overwrite it later, so verify first waits for that command.
func (a *identity) verify(ctx context.Context, what string, holds func() (bool, error)) error {
	if !a.unlocked {
		return nil
	}
	ok := false
	err := a.awaitLockHolder(ctx)
	if err == nil {
		ok, err = holds()
	}
	if err != nil {
		return fmt.Errorf("checking %s: %w", what, err)
	}
	if !ok {
		return fmt.Errorf("another command has replaced %s meanwhile: see %s show %s", what, a.command, a.name())
	}
	return nil
}

// awaitLockHolder refreshes a.entity until it has no lock, or until any earlier lock has expired.
func (a *identity) awaitLockHolder(ctx context.Context) error {
	for start := time.Now(); ; {
		if err := a.refresh(ctx); err != nil || len(a.locks()) == 0 || time.Since(start) > lockExpiry {
			return err
		}
		if !sleep.For(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

func (e *entity) locks() (keys []string) {
	for _, t := range e.Tags {
		if strings.HasPrefix(t.Key, lockTagPrefix) {
			keys = append(keys, t.Key)
		}
	}
	return keys
}
