package kmsclient

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/wire/admin"
)

// searchEvery is how often a client of a stale node looks for a current one. A search can take hedgeDelay.
const searchEvery = 5 * time.Second

// staleKey is the context key of an attempt's *atomic.Bool, which a stale response sets.
type staleKey struct{}

// A staleDetector is an HTTP client that reports stale responses to failover.
type staleDetector struct{ aws.HTTPClient }

// Do implements aws.HTTPClient.
func (d staleDetector) Do(request *http.Request) (*http.Response, error) {
	response, err := d.HTTPClient.Do(request)
	if stale, ok := request.Context().Value(staleKey{}).(*atomic.Bool); ok && err == nil {
		stale.Store(response.Header.Get(admin.StaleHeader) != "")
	}
	return response, err
}

func (e *endpoints) shouldSearch() bool {
	last := e.searched.Load()
	return last == nil || time.Since(*last) >= searchEvery
}

// preferCurrent waits briefly for the pending attempts. It returns a current node's answer, or else the stale one.
func preferCurrent[T any](e *endpoints, stale answer[T], answers <-chan answer[T], pending int) answer[T] {
	timeout := time.After(hedgeDelay)
	for ; pending > 0; pending-- {
		select {
		case a := <-answers:
			if a.isDefinitive() && !a.stale {
				return a
			}
		case <-timeout:
			pending = 0
		}
	}
	e.searched.Store(new(time.Now()))
	return stale
}
