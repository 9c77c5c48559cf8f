package guest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "embed" // for the build script
)

//go:embed build.sh
var buildScript string

// basePackages are in every guest, with their dependencies.
var basePackages = []string{
	"base-files", "base-passwd", "bash", "busybox-static", "coreutils", "dash", "diffutils", "dpkg", "findutils",
	"grep", "hostname", "libc-bin", "passwd", "sed", "systemd", "systemd-sysv", "udev", "util-linux",
}

// building keeps the tests of one process from building the same image at the same time.
var building sync.Mutex

// base returns the cache directory that holds the kernel, the initramfs and the root image for a
// set of packages. It builds them on first use.
func base(t testing.TB, packages []string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	cache, err := os.UserCacheDir()
	check(t, err)
	cache = filepath.Join(cache, "kmsd-guest")
	packages = slices.Concat(basePackages, packages)
	sum := sha256.Sum256([]byte(buildScript + strings.Join(packages, " ")))
	dir := filepath.Join(cache, fmt.Sprintf("%x", sum[:8]))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	check(t, os.MkdirAll(cache, 0o755))
	work, err := os.MkdirTemp(cache, "build-")
	check(t, err)
	defer os.RemoveAll(work)
	build := exec.Command("bash", append([]string{"-c", buildScript, "build.sh"}, packages...)...)
	build.Dir = work
	run(t, build)
	if err := os.Rename(filepath.Join(work, "out"), dir); !os.IsExist(err) { // another test may have built it meanwhile
		check(t, err)
	}
	return dir
}

func run(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Args[0], err, out)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
