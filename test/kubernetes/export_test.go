//go:build slow

package kubernetes_test

import (
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// awkward has values that a .env file must quote, or that some of its readers change.
var awkward = map[string]string{
	"URL":      "postgres://db/shop?sslmode=require&a=b",
	"QUOTES":   `it's "quoted" and ` + "`run`",
	"DOLLARS":  "$2b$10$$ ${HOME} $(false)",
	"SLASHES":  `\n \\ \`,
	"SPACES":   " # a\tb ",
	"LINES":    "-----BEGIN KEY-----\r\nAAAA\n\n-----END KEY-----\n",
	"UNICODE":  "pässwört 😀\u2028\x1b",
	"LONG":     strings.Repeat("long ", 8000),
	"ONE_SIGN": "=",
}

// An exporter runs the recipes of the section "Docker and Kubernetes".
type exporter struct {
	t   *testing.T
	kms *realcluster.Cluster
	env []string
}

func TestExportRecipes(t *testing.T) {
	cluster := realcluster.Start(t, 1)
	blocks := strings.SplitAfter(manual.Section(t, manual.Run, "Docker and Kubernetes"), "\n```\n")
	t.Run("docker", func(t *testing.T) { exporter{t: t, kms: cluster}.checkDocker(manual.Block(t, blocks[0], "sh")) })
	t.Run("kubectl", func(t *testing.T) { exporter{t: t, kms: cluster}.checkKubectl(manual.Block(t, blocks[1], "sh")) })
}

func (e exporter) store(fields any) {
	e.t.Helper()
	text, _ := json.Marshal(fields)
	if out, err := e.shell("kmsd secret put web/env --replace", string(text)); err != nil {
		e.t.Fatalf("%v\n%s", err, out)
	}
}

// shell runs a script without pipefail, as a reader's shell does.
func (e exporter) shell(script, input string) (string, error) {
	cmd := exec.CommandContext(e.t.Context(), "bash", "-c", script)
	cmd.Env = slices.Concat(e.env, e.kms.Env())
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (e exporter) checkDocker(recipe string) {
	dir := testhost.SocketDir(e.t)
	created := startEngine(e.t, filepath.Join(dir, "engine"))
	e.env = []string{"DOCKER_HOST=unix://" + filepath.Join(dir, "engine"), "DOCKER_CONFIG=" + dir, "DB_USER=from the shell"}
	wantVariables := func(script string, want ...string) {
		e.t.Helper()
		out, _ := e.shell(script, "")
		select {
		case got := <-created:
			if !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				e.t.Errorf("the container gets %q, want %q", got, want)
			}
		default:
			e.t.Fatalf("no container was requested:\n%s", out)
		}
	}
	for _, value := range awkward {
		e.store(map[string]any{"DB_USER": 5432, "DB_PASSWORD": value})
		wantVariables(recipe, "DB_PASSWORD="+value, "DB_USER=5432")
	}
	e.store(map[string]string{"URL": awkward["URL"]})
	wantVariables("docker run --env-file <(kmsd secret get web/env --env) web", "URL='"+awkward["URL"]+"'") // the reason for the recipe
	if out, err := e.shell(recipe, ""); err == nil || len(created) > 0 {
		e.t.Errorf("a container was requested although its fields are missing:\n%s", out)
	}
}

// startEngine starts a stand-in for Docker's engine. It reports the variables of each requested container, and refuses it.
func startEngine(t *testing.T, socket string) <-chan []string {
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	created := make(chan []string, 1)
	engine := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.47")
		if strings.HasSuffix(r.URL.Path, "/containers/create") {
			var container struct{ Env []string }
			_ = json.NewDecoder(r.Body).Decode(&container) // the test then finds no variables
			created <- container.Env
			http.Error(w, "this engine runs nothing", http.StatusNotImplemented)
		}
	})}
	go engine.Serve(listener)
	t.Cleanup(func() { engine.Close() })
	return created
}

func (e exporter) checkKubectl(recipe string) {
	plane := newControlPlane(e.t)
	plane.restartAPIServer()
	realcluster.Until(e.t, "the API server", func() bool { return plane.ready() && plane.createSecret("web", "from kubectl create") == nil })
	e.env = plane.env
	wantSecret := func(want map[string]string) {
		e.t.Helper()
		var secret struct {
			Metadata struct{ Annotations map[string]string }
			Data     map[string][]byte
		}
		err := json.Unmarshal([]byte(plane.run("kubectl", "get", "secret", "web", "-o", "json")), &secret)
		isExact := maps.EqualFunc(secret.Data, want, func(got []byte, want string) bool { return string(got) == want })
		if err != nil || !isExact || len(secret.Metadata.Annotations) > 0 { // a client-side apply copies the values into one
			e.t.Errorf("Kubernetes has %.100q (%v), want %.100q", secret, err, want)
		}
	}
	apply := func(fields any) {
		e.t.Helper()
		e.store(fields)
		if out, err := e.shell(recipe, ""); err != nil {
			e.t.Fatalf("%v\n%s", err, out)
		}
	}
	first := maps.Clone(awkward)
	first["password"] = "from kmsd"
	apply(first)
	wantSecret(first)

	apply(map[string]any{"URL": "new", "EMPTY": "", "port": 5432, "tls": true})
	updated := map[string]string{"URL": "new", "EMPTY": "", "port": "5432", "tls": "true"}
	wantSecret(updated)
	e.store(48151623)
	if out, err := e.shell(recipe, ""); err == nil || strings.Contains(out, "48151623") {
		e.t.Errorf("the recipe accepts or shows a value that has no fields:\n%s", out)
	}
	if out, err := e.shell("kmsd secret delete web/env --yes; "+recipe, ""); err == nil {
		e.t.Errorf("the recipe succeeds although kmsd fails:\n%s", out)
	}
	wantSecret(updated)
}
