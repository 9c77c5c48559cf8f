package node

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/internal/node/console"
)

// newConsole returns the handler of the web console, or nil if it is turned off.
func (n *Node) newConsole() (http.Handler, error) {
	if !n.cfg.Console.Enabled {
		return nil, nil
	}
	return console.New(console.Config{Provider: n.cfg.Console.Provider(), Regions: n.servedRegions})
}

// servedRegions returns the Regions in the cluster's settings. None means all.
func (n *Node) servedRegions(ctx context.Context) ([]string, error) {
	view, err := n.cluster.View(ctx)
	if err != nil {
		return nil, err
	}
	return view.Config().Regions.Names(), nil
}
