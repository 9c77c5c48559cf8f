package httpapi

import (
	"net/http"

	"github.com/gorilla/mux"
)

// handleConsole adds the routes of the web console's files, if there is a console.
func (s *Server) handleConsole(r *mux.Router) {
	if s.cfg.Console == nil {
		return
	}
	serve := s.exchange((*exchange).serveConsole)
	r.Handle("/console", serve).Methods(http.MethodGet, http.MethodHead)
	r.PathPrefix("/console/").Handler(serve).Methods(http.MethodGet, http.MethodHead)
}

// serveConsole reserves no memory for the response, because all requests share the files' bytes.
func (x *exchange) serveConsole() {
	x.skipBody()
	x.sent = true
	x.server.cfg.Console.ServeHTTP(x.w, x.r)
}
