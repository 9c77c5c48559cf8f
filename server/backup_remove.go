package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
)

// maxFailedRemovals is the number of failed deletions after which a round leaves the rest to the next one.
const maxFailedRemovals = 10

// remove deletes backups, oldest first, and returns how many remain. No backup is written meanwhile, so it
// stops after a quarter of backup.within, or after maxFailedRemovals. After a failure it continues in random
// order, so that the same undeletable files do not use up every round.
func (r *backupRound) remove(ctx context.Context, old []backupEntry) (remaining int, err error) {
	slices.SortFunc(old, func(a, b backupEntry) int { return a.at.Compare(b.at) })
	limit := min(r.cfg.Within, maxBackupRetry) / 4
	began := time.Now()
	failures := 0
	for len(old) > 0 && failures < maxFailedRemovals && time.Since(began) < limit {
		request, cancel := context.WithTimeout(ctx, limit/2)
		failed := r.store.Remove(request, r.names.name(old[0]))
		cancel()
		old = old[1:]
		if failed != nil {
			failures++
			err = cmp.Or(err, failed)
			rand.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
		}
	}
	remaining = len(old) + failures
	if err != nil {
		return remaining, fmt.Errorf("could not delete %s: %w", plural.Counted(remaining, "expired backup"), err)
	}
	return remaining, nil
}

// backupChecks remembers which regular backups were found good or damaged. Each attempt to delete an expired
// one would otherwise download its three successors again. The zero value is empty.
type backupChecks struct {
	since   time.Time
	results map[string]error // by name
}

// verify is like verifyBackup, but reuses a result for up to backupReadInterval.
func (c *backupChecks) verify(ctx context.Context, store config.BackupStore, name string, now time.Time) error {
	if c.results == nil || now.Sub(c.since).Abs() >= backupReadInterval {
		*c = backupChecks{since: now, results: map[string]error{}}
	}
	if result, ok := c.results[name]; ok {
		return result
	}
	result := verifyBackup(ctx, store, name)
	if result == nil || errors.Is(result, backup.ErrDamaged) {
		c.results[name] = result
	}
	return result
}
