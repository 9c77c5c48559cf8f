package usage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// A database holds the totals. One transaction saves a batch together with the log positions that it
// covers, so after a crash exactly the later events are counted again.
type database struct {
	file
	// writes caches the IDs of write events by hour, loaded on demand. Guarded by Counter.mu.
	writes map[int64]map[uint64]struct{}
}

const (
	// keepMonths is for how many months totals are kept: two years and the current month.
	keepMonths = 25
	// keepWrites is how long a node may be unreachable and still have its records deduplicated.
	keepWrites = 40 * 24 * time.Hour
	// maxHours is how many hours of ids are held in memory.
	maxHours = 24
)

// load reads the positions and the history, and converts stored data to the current form.
func (c *Counter) load(replaced bool) error {
	return c.update(func(w *writer) error {
		err := bucket(w.tx, bucketLogs).ForEach(func(name, value []byte) error {
			c.logs[string(name)] = new(position)
			return decode(value, c.logs[string(name)])
		})
		if err != nil {
			return err
		}
		if value := bucket(w.tx, bucketHistory).Get(onlyKey); value != nil {
			return decode(value, &c.history)
		}
		if len(c.logs) > 0 {
			c.history.Own, c.history.Earliest = c.guessOwn(), 1
		}
		if replaced {
			c.history.Damaged = c.cfg.Now().Unix()
		}
		return w.encode(onlyKey, c.history, bucketHistory)
	})
}

// written returns the ids of events of an hour.
func (s *database) written(hour int64) map[uint64]struct{} {
	if ids, ok := s.writes[hour]; ok {
		return ids
	}
	ids := map[uint64]struct{}{}
	_ = s.read(func(tx *bbolt.Tx) error { // after a failure nothing is saved or reported
		c := bucket(tx, bucketWrites).Cursor()
		prefix := binary.BigEndian.AppendUint64(nil, uint64(hour))
		for k, v := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = c.Next() {
			for ; len(v) >= 8; v = v[8:] {
				ids[binary.BigEndian.Uint64(v)] = struct{}{}
			}
		}
		return nil
	})
	s.writes[hour] = ids
	return ids
}

// lifetime returns the stored lifetime of a key by its path.
func (c *Counter) lifetime(path string) (l lifetime) {
	for _, b := range []*batch{c.now, c.saving} {
		if b != nil {
			if l, ok := b.lives[path]; ok {
				return l
			}
		}
	}
	_ = c.read(func(tx *bbolt.Tx) error { // after a failure nothing is saved or reported
		if v := bucket(tx, bucketLives).Get([]byte(path)); v != nil {
			return decode(v, &l)
		}
		return nil
	})
	return l
}

// save writes everything counted so far. After an error, the next call retries the same batch.
func (c *Counter) save() error {
	c.saves.Lock()
	defer c.saves.Unlock()
	for range 2 { // a batch that failed earlier, then the current one
		b := c.nextBatch()
		if b == nil {
			return nil
		}
		c.syncLogs()
		if err := c.update(func(w *writer) error { return b.write(w, c.cfg.RetentionTime()) }); err != nil {
			return err
		}
		c.mu.Lock()
		c.saving = nil
		c.forget()
		c.mu.Unlock()
		c.notifySaved(b.logs)
	}
	return nil
}

// nextBatch returns the batch to save; nil if nothing has changed.
func (c *Counter) nextBatch() *batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.saving == nil && c.now.changed {
		c.saving, c.now = c.now, newBatch()
		c.saving.logs, c.saving.history = c.logs.clone(), c.history
	}
	return c.saving
}

// syncLogs keeps a power failure from losing lines that the saved totals include. A log that
// cannot be synced reports that itself, and must not keep the others from being counted.
func (c *Counter) syncLogs() {
	if c.cfg.Sync != nil {
		_ = c.cfg.Sync()
	}
}

func (c *Counter) notifySaved(logs positions) {
	if c.cfg.Saved == nil {
		return
	}
	for name := range logs {
		c.cfg.Saved(name, logs[logs.resolve(name)].Seq)
	}
}

// forget limits the IDs held in memory to those of maxHours hours.
func (c *Counter) forget() {
	for hour := range c.writes {
		if len(c.writes) <= maxHours {
			return
		}
		if _, unsaved := c.now.writes[hour]; !unsaved {
			delete(c.writes, hour)
		}
	}
}

// write adds the batch to the totals, and removes expired entries. Keys are inserted in sorted
// order, because otherwise a large bbolt transaction takes quadratic time.
func (b *batch) write(w *writer, now time.Time) error {
	if err := b.writeRows(w); err != nil {
		return err
	}
	if err := w.encode(onlyKey, b.history, bucketHistory); err != nil {
		return err
	}
	for name, p := range b.logs {
		if err := w.encode([]byte(name), p, bucketLogs); err != nil {
			return err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(b.lives)) {
		if err := w.encode([]byte(path), b.lives[path], bucketLives); err != nil {
			return err
		}
	}
	for hour, ids := range b.writes {
		packed := make([]byte, 0, 8*len(ids))
		for _, id := range ids {
			packed = binary.BigEndian.AppendUint64(packed, id)
		}
		n, _ := bucket(w.tx, bucketWrites).NextSequence() // cannot fail in a writable transaction
		key := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(hour)), n)
		if err := w.put(key, packed, bucketWrites); err != nil {
			return err
		}
	}
	return prune(w, now)
}

func (b *batch) writeRows(w *writer) error {
	const arn = monthSize + accountSize
	type addition struct {
		key string // several can have the same
		n   *counts
	}
	added := make([]addition, 0, len(b.rows))
	for key, t := range b.rows {
		added = append(added, addition{key[:arn] + cmp.Or(keyPath(key[arn:]), noKey), &t.n})
	}
	slices.SortFunc(added, func(a, b addition) int { return cmp.Compare(a.key, b.key) })
	for _, a := range added {
		key := a.key
		month, err := bucket(w.tx, bucketRows).CreateBucketIfNotExists([]byte(key[:monthSize]))
		if err != nil {
			return err
		}
		id := []byte(key[monthSize:])
		total := parseCounts(month.Get(id)).plus(*a.n)
		if err := w.put(id, total.encode(), bucketRows, key[:monthSize]); err != nil {
			return err
		}
	}
	return nil
}

// prune removes totals and ids that are too old.
func prune(w *writer, now time.Time) error {
	if now.Add(-keepWrites).Unix() < 0 {
		return nil
	}
	var old [][]byte
	writes := bucket(w.tx, bucketWrites).Cursor()
	last := binary.BigEndian.AppendUint64(nil, uint64(now.Add(-keepWrites).Unix()/3600))
	for k, _ := writes.First(); k != nil && bytes.Compare(k, last) < 0; k, _ = writes.Next() {
		old = append(old, k)
	}
	if err := w.remove(old, bucketWrites); err != nil {
		return err
	}
	oldest := monthOf(now.Unix()).add(-keepMonths + 1)
	month, _ := bucket(w.tx, bucketRows).Cursor().First()
	if month == nil || bytes.Compare(month, oldest.appendTo(nil)) >= 0 {
		return nil
	}
	old = nil
	err := bucket(w.tx, bucketLives).ForEach(func(path, value []byte) error {
		var l lifetime
		err := decode(value, &l)
		if end := l.end(); end != 0 && end < oldest.begin().UnixMilli() {
			old = append(old, path)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := w.remove(old, bucketLives); err != nil {
		return err
	}
	return w.removeMonth(string(month))
}

// counts are numbers of requests by class.
type counts [classes]uint64

func (c counts) plus(other counts) counts {
	for i, n := range other {
		c[i] += n
	}
	return c
}

func (c counts) encode() (out []byte) {
	for _, n := range c {
		out = binary.AppendUvarint(out, n)
	}
	return out
}

func parseCounts(value []byte) (c counts) {
	for i := range c {
		n, size := binary.Uvarint(value)
		if size <= 0 {
			break
		}
		c[i], value = n, value[size:]
	}
	return c
}
