package httpapi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestLazyTimeout checks that a lazyTimeout behaves like context.WithTimeout, whenever its timer is
// first needed.
func TestLazyTimeout(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		end  func(p *lazyTimeout, disconnect context.CancelFunc)
		want error
	}{
		"the timeout expires":    {func(*lazyTimeout, context.CancelFunc) { time.Sleep(time.Minute) }, context.DeadlineExceeded},
		"the client disconnects": {func(_ *lazyTimeout, disconnect context.CancelFunc) { disconnect() }, context.Canceled},
		"the call has ended":     {func(p *lazyTimeout, _ context.CancelFunc) { p.end() }, context.Canceled},
	} {
		for _, early := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					request, disconnect := context.WithCancel(t.Context())
					defer disconnect()
					p := newLazyTimeout(request, time.Minute)
					defer p.end()
					derived, called := context.Background(), make(chan struct{})
					if early {
						var cancel context.CancelFunc
						derived, cancel = context.WithCancel(p)
						defer cancel()
						context.AfterFunc(p, func() { close(called) })
					}
					tt.end(p, disconnect)
					<-p.Done()
					if !errors.Is(p.Err(), tt.want) {
						t.Errorf("it ended with %v, want %v", p.Err(), tt.want)
					}
					if early {
						<-derived.Done()
						<-called
					}
				})
			})
		}
	}
}
