package accesscmd

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// The lock keeps two commands from changing an identity at once, because IAM has no conditional writes.
//
// A command adds a lock tag with a random name to
// the principal, and holds the lock if it then reads no other. Of two commands, the later always sees
// the earlier one's tag. Each command measures time only by its own clock.
const (
	lockTagPrefix = ownership.LockTagPrefix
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

// withLock reloads the identity, and runs a change while no other command changes it. If IAM refuses the lock, it warns
// and continues, because a full quota or a denied tag must not prevent a revocation.
func (a *identity) withLock(ctx context.Context, run change) error {
	ran, err := a.lockAndRun(ctx, run)
	if ran || kmsclient.Code(err) == "" || missing(err) {
		return err
	}
	a.lockRefused = true
	a.session.note("Warning: continuing without the lock, so run no other command for %s meanwhile: %s", a.name(), firstLine(err))
	if err := a.reload(ctx); err != nil {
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
		err = fmt.Errorf("locking the %s: %w", a.session.noun, err)
	}
	return ran, err
}

// tryLock makes one attempt to take the lock and run the change. It reports false if another command wants the lock
// too.
func (a *identity) tryLock(ctx context.Context, run change) (ran bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock := lockTagPrefix + rand.Text()
	// A caller who may tag but not untag would leave the lock behind.
	if err := a.removeLock(ctx, lock); err != nil {
		return false, err
	}
	err = a.callWithName(ctx, "iam:Tag%s", input{"Tags": []input{tag(lock, "")}}, nil)
	if kmsclient.OutcomeOf(err) == kmsclient.Refused {
		return false, err
	}
	defer a.unlock(ctx, lock)
	if err == nil {
		err = a.reload(ctx)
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
		a.session.note("Warning: the next change of %s will wait a minute, because its lock could not be removed: %s", a.name(), firstLine(err))
	}
}

func (a *identity) removeLock(ctx context.Context, lock string) error {
	if err := a.callWithName(ctx, "iam:Untag%s", input{"TagKeys": []string{lock}}, nil); err != nil {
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
		if err := a.reload(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (a *identity) noteWaiting() {
	a.session.note("Waiting for another command that changes %s. If that was killed, this takes a minute.", a.name())
	if team := a.taggedTeam().Team; team != "" {
		a.session.note("If its team keeps it locked, an administrator can run: %s", apps.commandFor("update", a.name()).Flag("--remove-team", team))
	}
}

// verifyUnlocked checks that a change made without the lock has lasted, and does nothing after one made with it. It
// first waits for a command that holds the lock, which could still overwrite the change.
func (a *identity) verifyUnlocked(ctx context.Context, what string, holds func() (bool, error)) error {
	if !a.lockRefused {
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
		return fmt.Errorf("another command has replaced %s meanwhile: see %s", what, a.command("show"))
	}
	return nil
}

// awaitLockHolder reloads the identity until it has no lock, or until any earlier lock has expired.
func (a *identity) awaitLockHolder(ctx context.Context) error {
	for start := time.Now(); ; {
		if err := a.reload(ctx); err != nil || len(a.locks()) == 0 || time.Since(start) > lockExpiry {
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
