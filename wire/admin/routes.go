package admin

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
