//go:build slow

package containers_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// An image is a root directory with the settings for running it.
type image struct {
	root   string
	config imageConfig
	// hostUsr is set if the root needs this machine's /usr, in place of a base image's.
	hostUsr bool
}

type imageConfig struct {
	User                 string
	Env, Entrypoint, Cmd []string
	Healthcheck          struct{ Test []string }
}

// A builder runs Buildah with its own storage.
type builder struct {
	t   *testing.T
	dir string
	// source is the directory with the Dockerfile.
	source string
}

func (b builder) buildah(args ...string) string {
	b.t.Helper()
	storage := []string{"--storage-driver", "vfs", "--root", filepath.Join(b.dir, "root"), "--runroot", filepath.Join(b.dir, "run")}
	return output(b.t, exec.Command("buildah", slices.Concat(storage, args)...))
}

// newBuilder returns a builder for this checkout.
func newBuilder(t *testing.T) builder { return newBuilderOf(t, manual.Path(t, ".")) }

// newBuilderOf returns a builder that has a stand-in for the Dockerfile's base image. The stand-in is
// nearly empty: builds mount this machine's programs, Go and its caches.
func newBuilderOf(t *testing.T, source string) builder {
	testhost.DisableCache()
	output(t, exec.Command("go", "-C", source, "mod", "download")) // builds have no network
	b, context := builder{t, t.TempDir(), source}, t.TempDir()
	skeleton(t, filepath.Join(context, "root"))
	write(t, filepath.Join(context, "Containerfile"), `FROM scratch
COPY root/ /
ENV PATH=/go/root/bin:/usr/bin GOROOT=/go/root GOMODCACHE=/go/modules GOCACHE=/go/cache
ENV GOPROXY=off GOTOOLCHAIN=local GOFLAGS="`+os.Getenv("GOFLAGS")+` -buildvcs=false"
`)
	dockerfile, err := os.ReadFile(filepath.Join(source, "Dockerfile"))
	check(t, err)
	base := regexp.MustCompile(`(?m)^FROM (\S+) AS build$`).FindStringSubmatch(string(dockerfile))[1]
	b.buildah("build", "--tag", base, context)
	return b
}

// skeleton creates a root directory for the programs in /usr.
func skeleton(t *testing.T, root string) {
	certificates, err := os.ReadFile("/etc/ssl/certs/ca-certificates.crt")
	check(t, err)
	write(t, filepath.Join(root, "etc/ssl/certs/ca-certificates.crt"), string(certificates))
	check(t, os.Mkdir(filepath.Join(root, "tmp"), 0o755))
	for _, name := range []string{"bin", "sbin", "lib", "lib64"} {
		check(t, os.Symlink("usr/"+name, filepath.Join(root, name)))
	}
}

// build builds a stage of the Dockerfile, or the last one for "".
func (b builder) build(target string) *image {
	b.t.Helper()
	goEnv := strings.Fields(output(b.t, exec.Command("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE")))
	name := "kmsd" + target
	b.buildah("build", "--runtime", "runc", "--network", "none", "--pull-never", "--format", "docker", "--target", target, "--tag", name,
		"--volume", "/usr:/usr:ro", "--volume", goEnv[0]+":/go/root:ro", "--volume", goEnv[1]+":/go/modules:ro",
		"--volume", goEnv[2]+":/go/cache", b.source)
	built := b.open(name)
	built.hostUsr = target != ""
	return built
}

// open unpacks an image that has been built.
func (b builder) open(name string) *image {
	b.t.Helper()
	var inspected struct{ Docker struct{ Config imageConfig } }
	check(b.t, json.Unmarshal([]byte(b.buildah("inspect", "--type", "image", name)), &inspected))
	root := b.buildah("mount", b.buildah("from", "--pull-never", name))
	return &image{root: root, config: inspected.Docker.Config}
}

// haproxyImage stands in for HAProxy's image, with this machine's program.
func haproxyImage(t *testing.T) *image {
	root := filepath.Join(t.TempDir(), "root")
	skeleton(t, root)
	write(t, filepath.Join(root, "etc/passwd"), "haproxy:x:99:99::/:/bin/false\n")
	write(t, filepath.Join(root, "etc/group"), "haproxy:x:99:\n")
	return &image{root: root, hostUsr: true, config: imageConfig{User: "99:99", Env: []string{"PATH=/usr/sbin"}}}
}

// output runs a command that must succeed, and returns what it prints.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func write(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
