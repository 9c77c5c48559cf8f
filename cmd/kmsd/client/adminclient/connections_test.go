package adminclient_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/wire/admin"
)

// A balancer numbers its connections from 1, as if each led to another node.
type balancer struct {
	mu     sync.Mutex
	opened int
	closed int
	used   []int // the connection of each request
}

type connectionKey struct{}

// A behavior may answer a request in place of a healthy node.
type behavior func(w http.ResponseWriter, connection int, reused bool) (answered bool)

func (b *balancer) serve(t *testing.T, behave behavior) adminclient.Config {
	machine := memnet.New(1).Machine(0)
	l, err := machine.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ConnContext: b.number, ConnState: b.countClosed, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connection := r.Context().Value(connectionKey{}).(int)
		b.mu.Lock()
		reused := slices.Contains(b.used, connection)
		b.used = append(b.used, connection)
		b.mu.Unlock()
		w.Header().Set("x-amzn-RequestId", "request")
		if behave == nil || !behave(w, connection, reused) {
			_, _ = io.WriteString(w, "{}")
		}
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { server.Close() })
	return adminclient.Config{Endpoint: "http://" + l.Addr().String(), Credentials: credentials, Dial: machine.DialContext}
}

func (b *balancer) number(ctx context.Context, _ net.Conn) context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.opened++
	return context.WithValue(ctx, connectionKey{}, b.opened)
}

func (b *balancer) countClosed(_ net.Conn, state http.ConnState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if state == http.StateClosed {
		b.closed++
	}
}

func dropReused(_ http.ResponseWriter, _ int, reused bool) bool {
	if reused {
		panic(http.ErrAbortHandler)
	}
	return false
}

// firstNodeFails keeps the connection open, unlike a node that knows that it cannot serve.
func firstNodeFails(status int, body string) behavior {
	return func(w http.ResponseWriter, connection int, _ bool) bool {
		if connection == 1 {
			http.Error(w, body, status)
		}
		return connection == 1
	}
}

func firstNodeIsStale(w http.ResponseWriter, connection int, _ bool) bool {
	if connection == 1 {
		w.Header().Set(admin.StaleHeader, "1")
	}
	return false
}

func TestOnlyReadsShareAConnection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		behave behavior
		noWait bool
		// steps has r for a read, f for a read that fails, c for a change, and a space for a second's pause.
		steps string
		want  []int
	}{
		{name: "pages", steps: "rrr", want: []int{1, 1, 1}},
		{name: "changes", steps: "rccr", want: []int{1, 2, 3, 1}},
		{name: "polling", steps: "r r r", want: []int{1, 2, 3}},
		{name: "dropped read", behave: dropReused, steps: "rrr", want: []int{1, 1, 2, 2, 3}},
		{name: "no change is dropped", behave: dropReused, steps: "rcc", want: []int{1, 2, 3}},
		{name: "no read is dropped without retries", behave: dropReused, noWait: true, steps: "rr", want: []int{1, 2}},
		{name: "unavailable node", behave: firstNodeFails(503, `{"__type":"ServiceUnavailableException"}`), steps: "rr", want: []int{1, 2, 2}},
		{name: "busy node", behave: firstNodeFails(400, `{"__type":"ThrottlingException"}`), steps: "rr", want: []int{1, 2, 2}},
		{name: "older node", behave: firstNodeFails(400, `{"__type":"UnknownOperationException"}`), steps: "frr", want: []int{1, 2, 2}},
		{name: "stale node", behave: firstNodeIsStale, steps: "rrr", want: []int{1, 2, 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var b balancer
				cfg := b.serve(t, c.behave)
				cfg.NoWait = c.noWait
				runSteps(t, newClient(t, cfg), c.steps)
				time.Sleep(time.Second)
				b.mu.Lock()
				defer b.mu.Unlock()
				if !slices.Equal(b.used, c.want) || b.closed != b.opened {
					t.Errorf("got the connections %v, of which %d are still open, want %v", b.used, b.opened-b.closed, c.want)
				}
			})
		})
	}
}

func runSteps(t *testing.T, client *adminclient.Client, steps string) {
	for i, step := range steps {
		var err error
		switch step {
		case 'r', 'f':
			_, err = client.Do(t.Context(), admin.SearchAudit, new(admin.SearchAuditRequest))
		case 'c':
			_, err = client.Do(t.Context(), admin.RevokeSessions, nil)
		default:
			time.Sleep(time.Second)
		}
		if (err != nil) != (step == 'f') {
			t.Errorf("step %d: got the error %v", i, err)
		}
	}
}
