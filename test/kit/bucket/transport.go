package bucket

import (
	"net/http"
	"net/http/httptest"
)

// RoundTrip answers a request without a socket, for tests in virtual time. It does not support Cut and Lost.
func (s *Store) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody
	}
	defer r.Body.Close()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	if r.Method == http.MethodHead {
		w.Body.Reset()
	}
	return w.Result(), nil
}
