package usage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"
	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// These are the file's buckets.
const (
	bucketRows    = "rows"    // a bucket for each month: account and path of a key → counts
	bucketLogs    = "logs"    // name of a log → position
	bucketGaps    = "gaps"    // number → gap
	bucketLives   = "lives"   // path of a key → lifetime
	bucketWrites  = "writes"  // hour, number → ids of events, 8 bytes each
	bucketHistory = "history" // onlyKey → history
	bucketSum     = "sum"     // onlyKey → id of a transaction, sum of all checksums
)

var onlyKey = []byte{0}

const (
	lockWait = 5 * time.Second
	// damagedSuffix is appended to the name of the first file that is moved aside. Later ones also
	// get a number.
	damagedSuffix = ".damaged"
)

// A file is the bbolt database with the totals.
type file struct {
	// txMu is held during each transaction. A panic can leave bbolt's own locks held, so no other
	// goroutine may be waiting for those.
	txMu sync.Mutex
	db   *bbolt.DB
	sum  uint64 // guarded by txMu
	// broken is set once a transaction has found damage. The database is not used again.
	broken atomic.Pointer[error]
}

// open opens the file, or creates it. A damaged file is moved aside; after any other error it is
// left unchanged. replaced reports that a new file has replaced a damaged one.
func (f *file) open(path string, logger *slog.Logger) (replaced bool, err error) {
	f.sum, err = checkFile(path)
	if errors.Is(err, errDamaged) {
		if err := setAside(path, err, logger); err != nil {
			return false, err
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	isNew := !exists(path)
	isScratch := durable.IsScratch(path)
	// The list of free pages is stored. Without it bbolt walks the file after each failed
	// transaction, and reports damage by a panic in another goroutine.
	f.db, err = bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockWait, FreelistType: bbolt.FreelistMapType, NoSync: isScratch, NoGrowSync: isScratch})
	if err != nil && isNew {
		_ = os.Remove(path) // the next start would mistake the partial file for damage
	}
	return isNew && exists(path+damagedSuffix), err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// setAside renames a damaged file to an unused name.
func setAside(path string, why error, logger *slog.Logger) error {
	aside := path + damagedSuffix
	for n := 2; ; n++ {
		_, err := os.Lstat(aside)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return err
		}
		aside = fmt.Sprintf("%s%s.%d", path, damagedSuffix, n)
	}
	logger.Warn("usage: the totals are damaged and were moved aside; the remaining records are counted again", "file", aside, "err", why)
	return os.Rename(path, aside)
}

func (f *file) close() error {
	f.txMu.Lock()
	defer f.txMu.Unlock()
	if f.broken.Load() != nil {
		return nil // Close could wait for a lock forever
	}
	return f.db.Close()
}

// guarded runs a transaction, and recovers from damage that occurred after the file was checked.
func (f *file) guarded(transact func() error) (err error) {
	f.txMu.Lock()
	defer f.txMu.Unlock()
	if broken := f.broken.Load(); broken != nil {
		return *broken
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damaged("%v", p)
		}
		if errors.Is(err, errDamaged) {
			err = fmt.Errorf("%s: %w; restart the node to count again", f.db.Path(), err)
			f.broken.Store(new(err))
		}
	}()
	return transact()
}

// read runs a transaction that changes nothing. It must not take Counter.mu.
func (f *file) read(do func(*bbolt.Tx) error) error {
	return f.guarded(func() error { return f.db.View(do) })
}

// update runs a transaction, and stores the new sum with it.
func (f *file) update(do func(*writer) error) error {
	return f.guarded(func() error {
		w := &writer{sum: f.sum}
		err := f.db.Update(func(tx *bbolt.Tx) error {
			w.tx = tx
			for _, name := range []string{bucketRows, bucketLogs, bucketGaps, bucketLives, bucketWrites, bucketHistory, bucketSum} {
				if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
					return err
				}
			}
			if err := do(w); err != nil {
				return err
			}
			stored := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(tx.ID())), w.sum)
			return bucket(tx, bucketSum).Put(onlyKey, stored)
		})
		if err == nil {
			f.sum = w.sum
		}
		return err
	})
}

// bucket returns the bucket with a path; nil for a month without totals.
func bucket(tx *bbolt.Tx, path ...string) *bbolt.Bucket {
	b := tx.Bucket([]byte(path[0]))
	for _, name := range path[1:] {
		b = b.Bucket([]byte(name))
	}
	return b
}

// A writer changes entries and keeps their sum. All changes go through it.
type writer struct {
	tx  *bbolt.Tx
	sum uint64
}

func (w *writer) put(key, value []byte, path ...string) error {
	b := bucket(w.tx, path...)
	if old := b.Get(key); old != nil {
		w.sum -= checksum(path, key, old)
	}
	w.sum += checksum(path, key, value)
	return b.Put(key, value)
}

func (w *writer) encode(key []byte, value any, path ...string) error {
	text, err := cbor.Marshal(value)
	if err != nil {
		return err
	}
	return w.put(key, text, path...)
}

// remove deletes entries that exist.
func (w *writer) remove(keys [][]byte, path ...string) error {
	b := bucket(w.tx, path...)
	for _, key := range keys {
		w.sum -= checksum(path, key, b.Get(key))
		if err := b.Delete(key); err != nil {
			return err
		}
	}
	return nil
}

// removeMonth deletes the totals of a month.
func (w *writer) removeMonth(month string) error {
	path := []string{bucketRows, month}
	c := bucket(w.tx, path...).Cursor()
	for key, value := c.First(); key != nil; key, value = c.Next() {
		w.sum -= checksum(path, key, value)
	}
	return bucket(w.tx, bucketRows).DeleteBucket([]byte(month))
}
