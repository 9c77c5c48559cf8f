package admin

import (
	"slices"

	"github.com/kmsd/kmsd/wire"
)

// The bounds of the setting xks.routes.
const (
	MaxRoutes         = 50
	MaxRouteAddresses = 16
)

// A Route maps the host name of an XKS proxy to the addresses that are dialed for it.
type Route struct {
	// Name is the part of XksProxyUriEndpoint after https://, in lowercase.
	Name string `json:"name"`
	// Addresses are HOST:PORT.
	Addresses []string `json:"addresses"`
	// Roots holds the CAs of the proxy's certificate, in PEM. The default is the system's CAs.
	Roots string `json:"roots,omitempty"`
	// Service is the XksProxyVpcEndpointServiceName by which stores may ask for the route.
	Service string `json:"service,omitempty"`
}

const messageTooManyRoutes = "Payload contains too many routes"

// readRoutes reads a list of at most MaxRoutes. It returns nil for null.
func readRoutes(r *wire.Reader) (routes []Route, problem string) {
	if !r.Array() {
		return nil, ""
	}
	routes = []Route{}
	for n := 0; r.More(n); n++ {
		var route Route
		switch wrong := route.read(r); {
		case wrong != "":
			problem = wrong
		case len(routes) == MaxRoutes:
			problem = messageTooManyRoutes
		default:
			routes = append(routes, route)
		}
	}
	return routes, problem
}

func (v *Route) read(r *wire.Reader) (problem string) {
	texts := map[string]*string{"name": &v.Name, "roots": &v.Roots, "service": &v.Service}
	return readTextsAndList(r, texts, "addresses", &v.Addresses)
}

// readTextsAndList reads an object whose members are strings, and one list of strings.
func readTextsAndList(r *wire.Reader, texts map[string]*string, listName string, list *[]string) (problem string) {
	if !r.Object() {
		return ""
	}
	var seen []string
	for r.Next() {
		name := string(r.Name())
		switch {
		case slices.Contains(seen, name):
			problem = messageTwice
			r.Skip()
		case name == listName:
			seen, *list = append(seen, name), r.Texts()
		case texts[name] == nil:
			problem = messageUnknown
			r.Skip()
		default:
			seen = append(seen, name)
			if text := r.OptionalText(); text != nil {
				*texts[name] = *text
			}
		}
	}
	return problem
}
