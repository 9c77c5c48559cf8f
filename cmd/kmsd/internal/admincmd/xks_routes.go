package admincmd

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// noRoutes is the value of the setting xks.routes that removes all routes.
const noRoutes = "none"

// setRoutes reads a file of routes, which is a YAML mapping keyed by proxy name.
func setRoutes(in *admin.SetConfigRequest, path string) error {
	in.Routes = []admin.Route{}
	if path == noRoutes {
		return nil
	}
	tree, err := config.ReadYAML(path)
	if err != nil {
		return fmt.Errorf("must be none or a file of routes: %w", err)
	}
	if len(tree) == 0 {
		return fmt.Errorf("%s defines no proxy", path)
	}
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		route, err := routeOf(tree[name], filepath.Dir(path))
		if err != nil {
			return fmt.Errorf("%s: %s: %w", path, name, err)
		}
		route.Name = strings.ToLower(name)
		in.Routes = append(in.Routes, route)
	}
	return nil
}

var errRoute = errors.New("a route requires addresses (a list of HOST:PORT) and may have roots (a file) and service (a name)")

// routeOf converts one route of the file. Relative paths are resolved against dir.
func routeOf(value any, dir string) (route admin.Route, err error) {
	members, _ := value.(map[string]any)
	for name, member := range members {
		text, _ := member.(string)
		list, _ := member.([]any)
		switch {
		case name == "addresses":
			for _, address := range list {
				route.Addresses = append(route.Addresses, fmt.Sprint(address))
			}
		case name == "service" && text != "":
			route.Service = text
		case name == "roots" && text != "":
			route.Roots, err = readRouteRoots(resolvePath(dir, text))
		default:
			return route, errRoute
		}
	}
	if len(route.Addresses) == 0 {
		return route, errRoute
	}
	return route, err
}

func readRouteRoots(path string) (string, error) {
	data, err := bounded.ReadFile(path, config.MaxFileSize)
	if err == nil && len(data) == 0 { // empty roots would select the system's CAs
		err = fmt.Errorf("%s: it is empty", path)
	}
	if err := textfile.CheckEncoding(data); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return string(textfile.PEM(data)), err
}

func routeNames(routes []admin.Route) (names []string) {
	for _, r := range routes {
		names = append(names, r.Name)
	}
	return names
}
