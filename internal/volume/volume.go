// Package volume reports a volume's free space, and predicts when it will be full from its growth
// over the last days.
//
// A Watch measures in the background and returns the latest result, so that a hung disk does not
// block callers. It saves hourly samples in a file, so that the history survives a restart. The
// file is not essential: a missing or malformed one is recreated, and a failure to write it is only
// logged.
//
// Trust: anyone who can write the file can change the prediction.
package volume

import (
	"context"
	"encoding/json"
	"log/slog"
	"math"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A Room is a volume's free space and total size, in bytes. It is zero if they are unknown.
type Room struct {
	Free, Size uint64
	// FreeInodes and Inodes count files. They are zero on a file system without such a limit.
	FreeInodes, Inodes uint64
}

// enoughInodes is the number of free inodes that suffices on a volume of any size.
const enoughInodes = 10_000

// LowOnInodes reports whether fewer than 10 % of the inodes are free, and fewer than enoughInodes.
func (r Room) LowOnInodes() bool { return r.FreeInodes < min(r.Inodes/10, enoughInodes) }

// Below reports whether less than a percentage is free.
func (r Room) Below(percent uint64) bool { return r.Size > 0 && r.Free/percent < r.Size/100 }

// A Limit is a minimum of free space: a percentage of the volume, but at most MaxBytes.
type Limit struct{ Percent, MaxBytes uint64 }

// A filling volume reaches these limits in this order.
var (
	// StopCopies is the limit below which copies of other nodes' audit logs accept no records, and lose
	// their oldest files.
	StopCopies = Limit{Percent: 11, MaxBytes: 11 << 30}
	// DropUnsent is the limit below which the audit log's retention no longer waits for its consumers.
	DropUnsent = Limit{Percent: 10, MaxBytes: 10 << 30}
	// DropCopies is the limit below which whole copies are removed.
	DropCopies = Limit{Percent: 7, MaxBytes: 7 << 30}
	// Low is the limit below which a node leaves requests and leadership to healthy members.
	Low = Limit{Percent: 5, MaxBytes: 2 << 30}
	// Critical is the limit below which a leader refuses writes.
	Critical = Limit{Percent: 2, MaxBytes: 512 << 20}
)

// Needs returns the bytes that the limit requires to be free.
func (r Room) Needs(l Limit) uint64 { return min(r.Size/100*l.Percent, l.MaxBytes) }

// Under reports whether less is free than the limit requires.
func (r Room) Under(l Limit) bool { return r.Free < r.Needs(l) }

// Measure returns the free space and size of the volume that contains dir.
func Measure(dir string) Room {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return Room{}
	}
	return Room{Free: fs.Bavail * uint64(fs.Bsize), Size: fs.Blocks * uint64(fs.Bsize), FreeInodes: fs.Ffree, Inodes: fs.Files}
}

// MeasureWith is like Measure, but reports the figures of a test's substitute unless that is nil.
func MeasureWith(substitute func() (free, total uint64), dir string) Room {
	if substitute == nil {
		return Measure(dir)
	}
	free, total := substitute()
	return Room{Free: free, Size: total}
}

// Same reports whether two directories are on the same volume.
func Same(a, b string) bool {
	var x, y unix.Stat_t
	return unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}

const (
	// measureEvery is how often a volume is measured, and sampleEvery how often a measurement is
	// added to the history.
	measureEvery = 10 * time.Second
	sampleEvery  = time.Hour
	// maxHistory is the window over which growth is estimated. minHistory is the history that a
	// prediction requires: one day, because most workloads have a daily cycle.
	maxHistory = 7 * 24 * time.Hour
	minHistory = 24 * time.Hour
	// maxFile bounds the file, in bytes.
	maxFile = 1 << 20
)

// A Config configures a Watch. All fields are required.
type Config struct {
	Dir  string // on the volume
	File string // stores the history
	// Measure returns the volume's free space and size. It is normally the package's Measure.
	Measure func(dir string) Room
	Now     func() time.Time
	Logger  *slog.Logger
}

// A sample is the free space at one time.
type sample struct {
	Time int64  `json:"time"` // seconds since 1970
	Free uint64 `json:"free"`
	Size uint64 `json:"size"`
}

// A Watch monitors a volume. It is safe for concurrent use.
type Watch struct {
	cfg Config

	mu      sync.Mutex
	space   Room     // guarded by mu
	samples []sample // guarded by mu; oldest first, within maxHistory
}

// New loads the history and measures the volume once. Run continues measuring.
func New(cfg Config) *Watch {
	w := &Watch{cfg: cfg}
	if text, err := durable.ReadPrivate(cfg.File, maxFile); err == nil {
		if err := json.Unmarshal(text, &w.samples); err != nil {
			cfg.Logger.Warn("the disk space history is damaged and was reset", "file", cfg.File, "err", err)
			w.samples = nil
		}
	}
	w.measure()
	return w
}

// Run measures the volume until ctx is done.
func (w *Watch) Run(ctx context.Context) {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			w.measure()
		}
	}
}

// measure measures the volume, and saves the history once an hour.
func (w *Watch) measure() {
	space := w.cfg.Measure(w.cfg.Dir)
	samples, isNew := w.record(space)
	if !isNew {
		return
	}
	text, err := json.Marshal(samples)
	if err == nil {
		err = durable.WriteFile(w.cfg.File, text)
	}
	if err != nil {
		w.cfg.Logger.Warn("cannot save the disk space history", "file", w.cfg.File, "err", err)
	}
}

// record stores a measurement. If that adds a sample, it returns all samples and true.
func (w *Watch) record(space Room) ([]sample, bool) {
	now := w.cfg.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.space = space
	if space.Size == 0 {
		return nil, false
	}
	var kept []sample
	for _, n := range w.samples {
		// Drop samples from before the volume was resized, or from a clock that was ahead. Free
		// space above the volume's size indicates a damaged file.
		if age := now.Sub(time.Unix(n.Time, 0)); n.Size == space.Size && n.Free <= n.Size && age >= 0 && age <= maxHistory {
			kept = append(kept, n)
		}
	}
	w.samples = kept
	if len(kept) > 0 && now.Sub(time.Unix(kept[len(kept)-1].Time, 0)) < sampleEvery {
		return nil, false
	}
	w.samples = append(kept, sample{now.Unix(), space.Free, space.Size})
	return append([]sample(nil), w.samples...), true
}

// Room returns the latest measurement.
func (w *Watch) Room() Room {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.space
}

// Full returns the time until the volume is full at the recent growth rate. ok is false if the
// volume is not filling up, or if there is less than a day of history.
func (w *Watch) Full() (in time.Duration, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.space.Size > 0 && w.space.Free == 0 {
		return 0, true
	}
	if len(w.samples) < 2 || w.samples[len(w.samples)-1].Time-w.samples[0].Time < int64(minHistory/time.Second) {
		return 0, false
	}
	seconds := float64(w.space.Free) / -slope(w.samples)
	if seconds < 0 || seconds > math.MaxInt64/float64(time.Second)/2 { // free space is growing, or lasts for over a century
		return 0, false
	}
	return time.Duration(seconds * float64(time.Second)), true
}

// slope returns the change in free space in bytes per second, from a least squares fit of the
// samples.
func slope(samples []sample) float64 {
	var sumT, sumF float64
	for _, n := range samples {
		sumT += float64(n.Time - samples[0].Time)
		sumF += float64(n.Free)
	}
	meanT, meanF := sumT/float64(len(samples)), sumF/float64(len(samples))
	var covariance, variance float64
	for _, n := range samples {
		t := float64(n.Time-samples[0].Time) - meanT
		covariance += t * (float64(n.Free) - meanF)
		variance += t * t
	}
	return covariance / variance
}
