package valuecmd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

const roundTrip = 100 * time.Millisecond

// A distantConn delays each request, so that concurrent ones overlap.
type distantConn struct{ net.Conn }

func (c distantConn) Write(p []byte) (int, error) {
	time.Sleep(roundTrip)
	return c.Conn.Write(p)
}

// watchParameters watches the parameters /p0, /p1 and so on.
func (s *watchSite) watchParameters(count int) {
	var run Run
	for i := range count {
		s.putParameter(fmt.Sprint("/p", i), "one")
		run.Env = append(run.Env, fmt.Sprintf("P%d=parameter:/p%[1]d", i))
	}
	s.watch(0, run)
}

// pollFromAfar polls once over a slow link, and returns the number of connections that this has needed.
func (s *watchSite) pollFromAfar() (next *launch, connections int32) {
	client := s.HTTPClient()
	near := client.Transport.(*http.Transport)
	far := near.Clone()
	var dials atomic.Int32
	far.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		time.Sleep(5 * roundTrip) // a handshake takes longer than a request
		conn, err := near.DialContext(ctx, network, address)
		return distantConn{conn}, err
	}
	client.Transport = far
	next, err := s.watcher.poll(s.t.Context())
	far.CloseIdleConnections()
	client.Transport = near
	s.check(err)
	return next, dials.Load()
}

func TestPollUsesFewConnections(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.watchParameters(20)
		if next, connections := s.pollFromAfar(); next != nil || connections > 4 {
			s.t.Errorf("without a change: got %+v with %d connections", next, connections)
		}
		s.putParameter("/p7", "two")
		if next, connections := s.pollFromAfar(); next == nil || connections > 4 {
			s.t.Errorf("after a change: got %+v with %d connections", next, connections)
		}
	})
}

func TestPollOfManySourcesTakesFewRoundTrips(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.watchParameters(200)
		began := time.Now()
		s.pollFromAfar()
		if roundTrips := time.Since(began) / roundTrip; roundTrips > 40 {
			s.t.Errorf("the poll took %d round trips", roundTrips)
		}
	})
}
