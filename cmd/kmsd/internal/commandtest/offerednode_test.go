package commandtest

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A metricsRecorder remembers what is registered.
type metricsRecorder struct {
	*prometheus.Registry
	mu         sync.Mutex
	collectors []prometheus.Collector // guarded by mu
}

func (r *metricsRecorder) Register(c prometheus.Collector) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.collectors = append(r.collectors, c)
	return r.Registry.Register(c)
}

func (r *metricsRecorder) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// openOffered opens a node as "kmsd server" does, with a metricsRecorder as its registry.
func openOffered(t *testing.T) (*server.Server, *metricsRecorder) {
	t.Helper()
	n := newTestNode(t, "")
	n.init()
	addr := testport.Addr(t)
	c := nodecmd.Server{Config: config.Config{
		Data: n.data, Seal: "file:" + filepath.Join(n.dir, "seal.key"), SealOnSameDisk: true,
		Cluster: config.Cluster{Listen: addr}, API: config.API{Listen: []string{"127.0.0.1:0"}, Advertise: "localhost:9400", AddressShare: 50},
		Metrics: config.Metrics{Listen: "127.0.0.1:0"}, Audit: config.Audit{Stdout: true},
	}}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	cfg, err := server.NewConfig(t.Context(), &c.Config, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if cfg.MetricsListener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	registry := &metricsRecorder{Registry: prometheus.NewRegistry()}
	cfg.Registry, cfg.DroppedLogLines, cfg.Stdout = registry, func() uint64 { return 0 }, io.Discard
	m, err := server.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	m.Serve(t.Context())
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		if err := m.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	until(t, "the node to be ready", func() bool { return m.Service().Ready(t.Context()) == nil })
	return m, registry
}

// TestOfferedByANode pins the paths of the listeners, the files in the data directory, and the
// metrics with their types and labels, including those that have no value until some event occurs.
func TestOfferedByANode(t *testing.T) {
	t.Parallel()
	m, registry := openOffered(t)
	wantOffered(t, "routes", routesOf(t, m))
	if err := m.Cluster().Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Some appear shortly after the node is ready. Those that never appear are reported below.
	var metrics, files facts
	deadline := time.Now().Add(waitTimeout / 2)
	until(t, "metrics and files", func() bool {
		metrics, files = registry.facts(t), filesIn(t, m.Config().DataDir)
		missing := append(keptFacts(t, "metrics").broken(metrics), keptFacts(t, "files").broken(files)...)
		return len(missing) == 0 || time.Now().After(deadline)
	})
	wantOffered(t, "metrics", metrics)
	wantOffered(t, "files", files)
}

func routesOf(t *testing.T, m *server.Server) facts {
	t.Helper()
	routes := facts{}
	err := m.APIHandler().(interface{ Walk(mux.WalkFunc) error }).Walk(func(route *mux.Route, _ *mux.Router, _ []*mux.Route) error {
		path, err := route.GetPathTemplate()
		if err != nil {
			return err
		}
		methods, err := route.GetMethods()
		if strings.HasPrefix(path, "/v1/") {
			path = regexp.MustCompile(`\{\w+}`).ReplaceAllString(path, "{id}") // callers do not see the variable's name
		}
		routes.add("api "+path, methods...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, asked := range []string{"/metrics", "/readyz"} {
		_, pattern := m.MetricsHandler().(*http.ServeMux).Handler(httptest.NewRequest(http.MethodGet, asked, nil))
		method, path, _ := strings.Cut(pattern, " ")
		routes.add("metrics "+path, method)
	}
	return routes
}

// varying is what differs between the names of files of one kind.
var varying = regexp.MustCompile(`[0-9a-f]{32}|[0-9]+`)

// filesIn lists everything in a directory, with * for the parts of names that vary.
func filesIn(t *testing.T, dir string) facts {
	t.Helper()
	files := facts{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || strings.Contains(path, ".tmp") {
			return nil // temporary files have such names, and disappear
		}
		if err != nil || path == dir {
			return err
		}
		name, err := filepath.Rel(dir, path)
		kind := map[fs.FileMode]string{0: "file", fs.ModeDir: "directory", fs.ModeSocket: "socket"}[entry.Type()]
		files.add(varying.ReplaceAllString(filepath.ToSlash(name), "*"), kind)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// described parses a client_golang descriptor, which exposes its parts only as text.
var (
	descriptorText = regexp.MustCompile(`^Desc\{fqName: "(\w+)", help: .*, constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	typed          = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
)

// facts are the names of the metrics with their types and labels.
func (r *metricsRecorder) facts(t *testing.T) facts {
	t.Helper()
	r.mu.Lock()
	collectors := slices.Clone(r.collectors)
	r.mu.Unlock()
	f, kinds := facts{}, map[string]string{}
	for _, c := range collectors {
		all := make(chan *prometheus.Desc, 1000)
		c.Describe(all)
		close(all)
		for d := range all {
			parts := descriptorText.FindStringSubmatch(d.String())
			if parts == nil {
				t.Fatalf("%v is not understood", d)
			}
			f.add(parts[1], labelsOf(parts[1], parts[2]+","+parts[3])...)
			kinds[parts[1]] = kindWithoutValue(c, parts[1])
		}
	}
	answer := httptest.NewRecorder()
	httpapi.MetricsHandler(r).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, line := range typed.FindAllStringSubmatch(answer.Body.String(), -1) {
		kinds[line[1]] = line[2]
	}
	for name, kind := range kinds {
		f.add(name, kind)
	}
	return f
}

// kindWithoutValue returns the type of a metric that has no value yet, or on this system.
func kindWithoutValue(c prometheus.Collector, name string) string {
	switch c.(type) {
	case *prometheus.CounterVec:
		return "counter"
	case *prometheus.HistogramVec:
		return "histogram"
	}
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return "gauge"
}

// labelsOf lists labels, with their values where these are fixed.
func labelsOf(name, list string) (details []string) {
	for label := range strings.SplitSeq(strings.ReplaceAll(list, `"`, ""), ",") {
		if !strings.HasPrefix(name, "kmsd_") { // the version of Go
			label, _, _ = strings.Cut(label, "=")
		}
		if label != "" {
			details = append(details, "label "+label)
		}
	}
	return details
}
