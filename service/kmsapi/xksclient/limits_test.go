package xksclient_test

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

// limits controls the timeouts of calls to proxies. They expire only when the test calls Pass.
type limits struct {
	running sync.Map // time.Duration by *context.CancelFunc
}

// Timeout is for xksclient.Config.
func (l *limits) Timeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // ends a test that hangs
	l.running.Store(&cancel, d)
	return ctx, func() {
		l.running.Delete(&cancel)
		cancel()
	}
}

// Pass expires the running timeouts of at most d.
func (l *limits) Pass(d time.Duration) {
	for cancel, length := range l.running.Range {
		if length.(time.Duration) <= d {
			(*cancel.(*context.CancelFunc))()
		}
	}
}

// Hang is a handler that never responds, and expires the 250 ms timeout of AWS's specification.
func (l *limits) Hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // or the server would not see the client leave
	l.Pass(250 * time.Millisecond)
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}
