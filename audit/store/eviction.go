package store

import "time"

// An Eviction warns that the size limit (Retention.Bytes) is deleting records that the retention period
// (Retention.Age) would keep, or soon will.
type Eviction struct {
	// Begun is set if that has happened within the last day.
	Begun bool
	// At is when it is expected to happen next, to the day.
	At time.Time
	// Oldest is when the log's oldest file was created.
	Oldest time.Time
}

const (
	day = 24 * time.Hour
	// evictionNotice is how far ahead an eviction is forecast.
	evictionNotice = 30 * day
	// rateWindow is the time over which the log's growth is averaged.
	rateWindow = 7 * day
	// usualRatio is the size of a compressed file relative to its content, until the log has one.
	usualRatio = 1.0 / 12
)

// Eviction reports whether Retention.Bytes deletes records that Retention.Age would keep, or will within 30 days
// if the log grows as in the last week. It reports false unless both bounds are set. It costs no I/O:
// the log updates the forecast every ten seconds, or with each new listing if it has many files.
func (l *Log) Eviction() (Eviction, bool) {
	if e := l.eviction.Load(); e != nil {
		return *e, true
	}
	return Eviction{}, false
}

// forecastEviction updates what Eviction returns.
func (l *Log) forecastEviction() {
	if l.cfg.Retention.Age <= 0 || l.cfg.Retention.Bytes <= 0 || l.cfg.mirror {
		return
	}
	s, err := l.settledListing()
	if err != nil || len(s.files) == 0 { // maintain reports the error
		return
	}
	if s.isLarge() && s == l.forecasted {
		return
	}
	l.forecasted = s
	now := l.cfg.Now()
	e := &Eviction{Begun: now.Sub(l.evicted) < day, At: now, Oldest: s.files[0].created}
	in, expected := measure(s, l.cfg.MaxFileBytes, now).exceeds(l.cfg.Retention, l.cfg.MaxFileBytes)
	if !expected && !e.Begun {
		l.eviction.Store(nil)
		return
	}
	e.At = now.Add(in)
	l.eviction.Store(e)
}

// A growth is the history of a log's size.
type growth struct {
	spans  []span  // one per file, oldest first
	ratio  float64 // compressed size divided by uncompressed size
	stored int64   // bytes on disk
}

// A span describes one file of a log: how long ago it was created and closed, and its uncompressed
// size.
type span struct {
	begun, ended time.Duration
	bytes        float64
}

// measure reads the sizes of the files. A gzip file is assumed to have been full, and a file of
// blocks to have the usual ratio.
func measure(of *listing, fileBytes int64, now time.Time) growth {
	files := of.files
	g := growth{ratio: usualRatio, spans: make([]span, 0, len(files))}
	var compressed, uncompressed float64
	for i, size := range of.sizes() {
		f := files[i]
		if size == unknownSize {
			continue
		}
		s := span{begun: now.Sub(f.created), bytes: float64(size)}
		g.stored += size
		if i+1 < len(files) {
			s.ended = now.Sub(files[i+1].created)
		}
		if f.blocks {
			s.bytes /= usualRatio
			compressed, uncompressed = compressed+float64(size), uncompressed+s.bytes
		} else if f.compressed {
			s.bytes = float64(fileBytes)
			compressed, uncompressed = compressed+float64(size), uncompressed+s.bytes
		}
		g.spans = append(g.spans, s)
	}
	if uncompressed > 0 {
		g.ratio = compressed / uncompressed
	}
	return g
}

// rate returns the bytes written per second over the last week. A log younger than a day counts as
// a day old, so that a short burst is not mistaken for the normal rate.
func (g growth) rate() float64 {
	var bytes float64
	window := day
	for _, s := range g.spans {
		window = max(window, min(s.begun, rateWindow))
		switch {
		case s.begun <= rateWindow:
			bytes += s.bytes
		case s.ended < rateWindow:
			bytes += s.bytes * float64(rateWindow-s.ended) / float64(s.begun-s.ended)
		}
	}
	return bytes / window.Seconds()
}

// exceeds returns how soon, in whole days, the records that keep.Age retains will exceed
// keep.Bytes, even with all but the newest files compressed.
func (g growth) exceeds(keep Retention, fileBytes int64) (time.Duration, bool) {
	rate := g.rate()
	for in := time.Duration(0); in <= evictionNotice; in += day {
		retained := rate * min(in, keep.Age).Seconds()
		for _, s := range g.spans {
			if s.ended+in <= keep.Age {
				retained += s.bytes
			}
		}
		plain := float64(untouched * fileBytes) // neither compressed nor deleted
		if retained > plain && plain+(retained-plain)*g.ratio > float64(keep.Bytes) {
			return in, true
		}
	}
	return 0, false
}
