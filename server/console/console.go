// Package console serves the web console: the embedded bundle that is built from the directory
// console, and the public configuration that it needs before sign-in. The console has no rights of
// its own. The browser signs ordinary API calls, which never pass through this package.
//
// Trust: requests are unauthenticated. An attacker learns the bundle, the served Regions and the
// OpenID Connect settings. Each file is compressed once, and all responses share its bytes.
package console

import (
	"embed"
	"encoding/json"
	"io/fs"
	"maps"
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// pathPrefix is the URL path of the console.
const pathPrefix = "/console/"

//go:embed dist
var embedded embed.FS

// Config configures the console.
type Config struct {
	// SignOn returns the OpenID Connect provider that users can sign in with, or nil. Required.
	SignOn func() *admin.SignOn
	// Regions returns the served Regions, or none if all are served. Required.
	Regions func() []string
}

type handler struct {
	cfg   Config
	files map[string]*file
}

// New returns the handler of GET and HEAD requests for pathPrefix and everything below it.
func New(cfg Config) (http.Handler, error) {
	bundle, err := fs.Sub(embedded, "dist")
	if err != nil {
		return nil, err
	}
	return newHandler(cfg, bundle)
}

func newHandler(cfg Config, bundle fs.FS) (http.Handler, error) {
	files, err := listFiles(bundle)
	if err != nil {
		return nil, err
	}
	return &handler{cfg: cfg, files: files}, nil
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	maps.Copy(w.Header(), securityHeaders(h.cfg.SignOn()))
	name, below := strings.CutPrefix(r.URL.Path, pathPrefix)
	switch {
	case !below:
		http.Redirect(w, r, pathPrefix, http.StatusFound)
	case name == "":
		h.serveFile(w, r, "index.html")
	case name == "config.json":
		h.serveConfig(w)
	default:
		h.serveFile(w, r, name)
	}
}

func (h *handler) serveFile(w http.ResponseWriter, r *http.Request, name string) {
	if f, ok := h.files[name]; ok {
		f.ServeHTTP(w, r)
		return
	}
	http.NotFound(w, r)
}

// publicConfig is config.json. Anyone can read it.
type publicConfig struct {
	Regions []string  `json:"regions"`
	OIDC    *provider `json:"oidc,omitempty"`
}

func (h *handler) serveConfig(w http.ResponseWriter) {
	w.Header().Set("Content-Type", contentTypes[".json"])
	config := publicConfig{Regions: append([]string{}, h.cfg.Regions()...), OIDC: newProvider(h.cfg.SignOn())}
	_ = json.NewEncoder(w).Encode(config) // an error means that the client has disconnected
}
