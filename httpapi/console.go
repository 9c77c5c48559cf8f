package httpapi

import (
	"net/http"
	"strings"

	"github.com/gorilla/mux"
)

// handleConsole adds the routes of the web console's files, if there is a console.
func (s *Server) handleConsole(r *mux.Router) {
	if s.cfg.Console == nil {
		return
	}
	serve := s.exchange((*exchange).serveConsole)
	r.Handle("/", s.exchange((*exchange).redirectToConsole)).Methods(http.MethodGet).MatcherFunc(isBrowser)
	r.Handle("/console", serve).Methods(http.MethodGet, http.MethodHead)
	r.PathPrefix("/console/").Handler(serve).Methods(http.MethodGet, http.MethodHead)
}

// isBrowser reports whether a request asks for a page, and cannot be a call.
func isBrowser(r *http.Request, _ *mux.RouteMatch) bool {
	return r.URL.RawQuery == "" && r.Header.Get("Authorization") == "" && strings.Contains(r.Header.Get("Accept"), "text/html")
}

func (x *exchange) redirectToConsole() {
	x.skipBody()
	x.sent = true
	http.Redirect(x.w, x.r, "/console/", http.StatusFound)
}

// serveConsole reserves no memory for the response, because all requests share the files' bytes.
func (x *exchange) serveConsole() {
	x.skipBody()
	x.sent = true
	x.server.cfg.Console.ServeHTTP(x.w, x.r)
}
