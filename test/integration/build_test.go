package integration_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var (
	// binary is the program under test. It has the race detector if the tests have it.
	binary string
	// fastBinary is the same program without the race detector, which makes each start ten times as
	// expensive. It runs short commands, which the tests of package commandtest check for races, and nodes that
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

func build(path string, race bool, tags string) error {
	variant := launcher.Variant{Tags: tags, Race: race}
	// CI enables cgo and sets some packages' compiler flags for the race detector, and builds everything else
	// without them. If CGO_ENABLED is unset, keep the default, because changing it would recompile every library.
	if raceDetector && !race && os.Getenv("CGO_ENABLED") != "" {
		flags := slices.DeleteFunc(strings.Fields(os.Getenv("GOFLAGS")), func(flag string) bool { return strings.Contains(flag, "/...=") })
		variant.Env = []string{"CGO_ENABLED=0", "GOFLAGS=" + strings.Join(flags, " ")}
	}
	return launcher.Build(context.Background(), path, variant)
}
