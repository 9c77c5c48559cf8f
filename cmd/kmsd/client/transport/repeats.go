package transport

import (
	"errors"
	"net/http"
	"sync"
)

// recentIDs is the least number of request IDs that a repeatGuard remembers.
const recentIDs = 1024

var errRepeatedResponse = errors.New("a response has arrived twice")

// A repeatGuard protects against a faulty proxy that sends a response twice. HTTP/1.1 takes the copy for the
// answer to the connection's next request, which for Decrypt is another ciphertext's plaintext. Once a request
// ID repeats, the guard fails the requests in flight, and gives each later one its own connection.
type repeatGuard struct {
	shared, separate *http.Transport

	mu           sync.Mutex
	newer, older map[string]bool
	repeated     bool
}

// WithoutRepeats returns a transport like t that never takes a repeated response for another request's.
func WithoutRepeats(t *http.Transport) http.RoundTripper {
	separate := t.Clone()
	separate.DisableKeepAlives = true
	return &repeatGuard{shared: t, separate: separate, newer: map[string]bool{}, older: map[string]bool{}}
}

func (g *repeatGuard) RoundTrip(request *http.Request) (*http.Response, error) {
	if g.hasSeenRepeat() {
		return g.separate.RoundTrip(request)
	}
	response, err := g.shared.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if id := response.Header.Get(RequestIDHeader); id != "" {
		g.record(id)
	}
	if g.hasSeenRepeat() {
		response.Body.Close()
		return nil, errRepeatedResponse
	}
	return response, nil
}

func (g *repeatGuard) hasSeenRepeat() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.repeated
}

func (g *repeatGuard) record(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.repeated = g.repeated || g.newer[id] || g.older[id]
	if len(g.newer) == recentIDs {
		g.newer, g.older = g.older, g.newer
		clear(g.newer)
	}
	g.newer[id] = true
}
