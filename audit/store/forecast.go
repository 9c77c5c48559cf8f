package store

import (
	"math"
	"time"
)

const defaultMaxFileBytes = 64 << 20

// A Forecast describes a log's use of disk space, in bytes.
type Forecast struct {
	Size float64
	// PerDay is the growth after compression, at the rate of the last week.
	PerDay float64
	// Final is the size at which retention stops that growth. It is +Inf if nothing does.
	Final float64
}

// ForecastSize estimates the growth of the log in dir from the names and sizes of its files.
func ForecastSize(dir string, keep Retention, now time.Time) (Forecast, error) {
	s, err := currentListing(dir)
	if err != nil {
		return Forecast{}, err
	}
	g := measure(s, defaultMaxFileBytes, now)
	f := Forecast{Size: float64(g.stored), PerDay: g.rate() * g.ratio * day.Seconds(), Final: math.Inf(1)}
	if keep.Age > 0 {
		f.Final = untouched*defaultMaxFileBytes + g.rate()*g.ratio*keep.Age.Seconds()
	}
	if keep.Bytes > 0 {
		f.Final = min(f.Final, float64(keep.Bytes))
	}
	return f, nil
}
