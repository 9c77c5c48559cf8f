//go:build slow

package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// module is the module's path, which is also its address without "https://".
const module = "github.com/kmsd/kmsd"

// root is the checkout.
var root = filepath.Join("..", "..")

// TestGoInstall installs the program as its users will on the day of a release, from a git
// repository and from a module proxy. Both are made of the checkout, with the version and the
// tag of a release. No network is needed: the dependencies come from this machine's module cache.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	repository, version := releasedRepository(t, dir)
	dependencies := filepath.Join(strings.TrimSpace(command(t, dir, nil, "go", "env", "GOMODCACHE")), "cache", "download")
	fromGit := filepath.Join(dir, "git")
	fromProxy := filepath.Join(dir, "proxy")

	for _, tt := range []struct {
		name, dir string
		env       []string
	}{
		{"from git", fromGit, []string{
			"GOPROXY=file://" + dependencies,
			"GONOPROXY=" + module,
			"GIT_CONFIG_COUNT=1",
			"GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf",
			"GIT_CONFIG_VALUE_0=https://" + module,
		}},
		// The module cache that the first one filled has the form of a proxy:
		// https://go.dev/ref/mod#module-cache.
		{"from a proxy", fromProxy, []string{
			"GOPROXY=file://" + filepath.Join(fromGit, "cache", "download") + ",file://" + dependencies,
			"GONOPROXY=none",
		}},
	} {
		env := append(tt.env,
			"GOMODCACHE="+tt.dir, "GOBIN="+filepath.Join(tt.dir, "bin"), "GOFLAGS=-modcacherw -trimpath "+os.Getenv("GOFLAGS"), "GOSUMDB=off", "GOTOOLCHAIN=local",
			"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null", "GIT_ALLOW_PROTOCOL=file")
		command(t, dir, env, "go", "install", module+"/cmd/kmsd@latest")
		got := command(t, dir, nil, filepath.Join(tt.dir, "bin", "kmsd"), "version")
		if !strings.HasPrefix(got, "kmsd "+version+" go") {
			t.Errorf("%s: the program says %q, want version %s", tt.name, got, version)
		}
	}
}

// releasedRepository makes a bare repository in dir with one commit, the checkout as it
// would be released, and its tag.
func releasedRepository(t *testing.T, dir string) (repository, tag string) {
	t.Helper()
	const versionFile = "internal/version/VERSION"
	version := strings.TrimSuffix(strings.TrimSpace(read(t, filepath.Join(root, versionFile))), "-dev")
	released := filepath.Join(dir, "VERSION")
	if err := os.WriteFile(released, []byte(version+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	repository = filepath.Join(dir, "kmsd.git")
	hermetic := []string{"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null"}
	command(t, root, hermetic, "git", "init", "--quiet", "--bare", repository)
	git := func(args ...string) string {
		args = append([]string{"--git-dir", repository, "--work-tree", ".", "-c", "user.name=kmsd", "-c", "user.email=kmsd@example.com"}, args...)
		return strings.TrimSpace(command(t, root, hermetic, "git", args...))
	}
	git("config", "core.compression", "0") // packing for a local fetch would only cost time
	git("config", "pack.window", "0")
	git("add", "--all")
	git("update-index", "--cacheinfo", "100644,"+git("hash-object", "-w", released)+","+versionFile)
	git("commit", "--quiet", "--message", "Release "+version)
	git("tag", "v"+version)
	return repository, "v" + version
}

// command runs a program and returns what it printed. env is added to the test's own.
func command(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	testhost.DisableCache()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "AWS_CONFIG_FILE="+os.DevNull) // hides the developer's login
	cmd.Env = append(cmd.Env, env...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, stderr.String())
	}
	return string(out)
}
