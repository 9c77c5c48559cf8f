package usage

import (
	"cmp"
	"slices"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// history is what the Counter knows of the node's and the cluster's past.
type history struct {
	Own string // the node's id at the last start
	// Noted is set once the lifetime of every key in the state is stored. Epoch and Restored are
	// the state's restore counters at that time.
	Noted           bool
	Epoch, Restored uint64
	// Restores are the times of restores in Unix milliseconds, sorted. The slice is copied on
	// write.
	Restores []int64

	// The following are in seconds since 1970, and 0 for never.
	Earliest int64 // the oldest read that was seen
	Founded  int64 // when the cluster was recreated from an earlier state, if that predates this file
	Damaged  int64 // when this file replaced a damaged one

	// Accrued is the hour, counted from 1970, before which the hours of secrets and parameters are in
	// the totals. Secrets is set once the totals have anything about them.
	Accrued int64 `cbor:",omitempty"`
	Secrets bool  `cbor:",omitempty"`
}

// see updates the history from an event. Only reads show how far back the logs reach, because a
// backup includes the records of its last writes.
func (h *history) see(e *search.Event) {
	if e.ReadOnly {
		h.seeRead(e.Time)
	}
	if isRestore(e) {
		h.addRestore(e.Time*1000 + 999)
	}
}

// seeRead notes the time of a read. 0 is no time.
func (h *history) seeRead(at int64) {
	if at != 0 && (h.Earliest == 0 || at < h.Earliest) {
		h.Earliest = at
	}
}

func isRestore(e *search.Event) bool {
	return string(e.Name) == "RestoreBackup" && string(e.Source) == audit.SourceAdmin && e.ErrorCode == nil
}

func (h *history) addRestore(at int64) {
	if i, known := slices.BinarySearch(h.Restores, at); !known {
		h.Restores = slices.Insert(slices.Clone(h.Restores), i, at)
	}
}

// observe updates the Counter from the state's members and restores. It fails only if a save fails.
func (c *Counter) observe() error {
	c.observing.Lock()
	defer c.observing.Unlock()
	view := c.cfg.View()
	meta := view.Meta()
	if meta == nil {
		return nil
	}
	now := c.cfg.Now().UnixMilli()
	founded := cmp.Or(oldestMember(view), meta.Suspended, now) / 1000
	c.mu.Lock()
	c.observeNodes(view, founded)
	c.updateOutbox(view)
	h := c.history
	c.mu.Unlock()
	if h.Noted && meta.RestoreEpoch <= h.Epoch && meta.Restored <= h.Restored {
		return nil
	}
	// The state has the time of a restore only until kmsd resume. After that, the time comes from
	// the restore's audit record.
	if err := c.syncLifetimes(view.Snapshot(), meta.Suspended); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.Noted || meta.Suspended != 0 {
		c.history.addRestore(cmp.Or(meta.Suspended, now))
	}
	if !h.Noted && meta.RestoreEpoch > 0 {
		c.history.Founded = founded
	}
	c.history.Noted, c.history.Epoch, c.history.Restored = true, meta.RestoreEpoch, meta.Restored
	c.now.changed = true
	return nil
}

// oldestMember returns when the first of the present members was admitted.
func oldestMember(view *fsm.View) (added int64) {
	for _, n := range view.Nodes() {
		if added == 0 || n.Added < added {
			added = n.Added
		}
	}
	return added
}

// observeNodes records up to when the other nodes' logs are complete, and which nodes were dropped
// when the cluster was recreated from an earlier state.
func (c *Counter) observeNodes(view *fsm.View, founded int64) {
	for _, n := range view.Nodes() {
		if c.cfg.Lags != nil && n.ID != c.cfg.Self {
			p := c.logs.of(n.ID)
			p.Heard = max(p.Heard, n.Added/1000)
			p.Gone = 0
			p.Node = cmp.Or(p.Node, n.Name)
		}
	}
	for name, p := range c.logs {
		if p.Own || strings.Contains(name, ".") {
			continue
		}
		if c.cfg.Heard != nil {
			if at, ok := c.cfg.Heard(name); ok && at.Unix() > p.Heard {
				p.Heard, c.now.changed = at.Unix(), true
			}
		}
		_, isMember := view.Node(name)
		_, removed := view.Removed(name)
		if c.cfg.Self != "" && view.Meta().RestoreEpoch > 0 && !isMember && !removed && p.Gone == 0 {
			p.Gone, c.now.changed = founded, true
		}
	}
}

// syncLifetimes updates the stored lifetimes of all keys from the state. Keys that appeared or
// disappeared are attributed to the restore at the time restored. If that is 0, lifetime.reconcile
// decides later.
func (c *Counter) syncLifetimes(state *fsm.Snapshot, restored int64) error {
	if err := c.save(); err != nil {
		return err
	}
	gone, err := c.absentKeys(state)
	if err != nil {
		return err
	}
	for _, path := range gone {
		err := c.changeLifetime(path, func(l *lifetime) { l.mark(false, restored) })
		if err != nil {
			return err
		}
	}
	for k := range state.EachKey() {
		if k.Manager != awstypes.ManagerCustomer {
			continue
		}
		err := c.changeLifetime(keyPath(k.ARN()), func(l *lifetime) {
			l.mark(true, restored)
			*l = lifetimeOf(state.View(), k, *l)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// absentKeys returns the paths of the stored keys that are not in the state.
func (c *Counter) absentKeys(state *fsm.Snapshot) (paths []string, err error) {
	err = c.read(func(tx *bbolt.Tx) error {
		return bucket(tx, bucketLives).ForEach(func(path, _ []byte) error {
			if _, present := keyAt(state.View(), arnAt(string(path))); !present {
				paths = append(paths, string(path))
			}
			return nil
		})
	})
	return paths, err
}

func (c *Counter) changeLifetime(path string, change func(*lifetime)) error {
	c.mu.Lock()
	l := c.lifetime(path)
	change(&l)
	c.putLifetime(path, l)
	full := c.now.full()
	c.mu.Unlock()
	if full {
		return c.save()
	}
	return nil
}
