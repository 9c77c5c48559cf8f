package server

import (
	"net/http"

	"github.com/kmsd/kmsd/server/console"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/wire/admin"
)

// newConsole returns the handler of the web console, or nil if it is turned off.
func (n *Server) newConsole() (http.Handler, error) {
	if !n.cfg.Console.Enabled {
		return nil, nil
	}
	return console.New(console.Config{SignOn: n.signOn, Regions: n.servedRegions})
}

// servedRegions returns the Regions in the cluster's settings. None means all. Like signOn, it needs no quorum.
func (n *Server) servedRegions() []string {
	return n.cluster.State().View().Config().Regions.Names()
}

// signOn returns the active sign-on settings. It does not wait for fresh state, so that the console
// still loads without a quorum.
func (n *Server) signOn() *admin.SignOn {
	return signon.Active(n.cluster.State().View(), n.cfg.Console.SignOn())
}
