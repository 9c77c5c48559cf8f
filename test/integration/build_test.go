package integration_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/test/sweep"
)

var (
	// binary is the program under test. It has the race detector if the tests have it.
	binary string
	// fastBinary is the same program without the race detector, which makes each start ten times as
	// expensive. It runs short commands, which the tests of cmd/kmsd check for races, and nodes that
	// mostly do cryptography. With KMSD_TEST_FULL=1 it is the same as binary.
	fastBinary string
)

// buildBinaries sets binary and fastBinary. Without the race detector it builds only one program.
func buildBinaries(dir string) error {
	binary = filepath.Join(dir, "kmsd")
	fastBinary = binary
	if err := build(binary, raceDetector, buildTags); err != nil {
		return err
	}
	if !raceDetector || sweep.Full() {
		return nil
	}
	fastBinary = filepath.Join(dir, "kmsd-fast")
	return build(fastBinary, false, buildTags)
}

// build builds the program. It inherits GOFLAGS and adds no compiler flags, so that it finds the
// packages in the build cache. It omits debug information, which takes much of the linker's time.
func build(path string, race bool, tags string) error {
	args := []string{"build", "-ldflags=-w", "-tags=" + tags, fmt.Sprint("-race=", race), "-o", path, "../../cmd/kmsd"}
	cmd := exec.Command("go", args...)
	// CI enables cgo and sets compiler flags for the race detector, and builds everything else without
	// them. If CGO_ENABLED is unset, keep the default, because changing it would recompile every library.
	if raceDetector && !race && os.Getenv("CGO_ENABLED") != "" {
		flags := slices.DeleteFunc(strings.Fields(os.Getenv("GOFLAGS")), func(flag string) bool { return strings.HasPrefix(flag, "-gcflags=") })
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS="+strings.Join(flags, " "))
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %q: %w\n%s", args, err, out)
	}
	return nil
}
