package main

import (
	"context"
	"fmt"
	"os"
)

// profiled adds a profiler, which kmsd itself does not have.
var profiled = cut{"kmsd", "cmd/kmsd/main.go", "os.Exit(code)", "stopProfile(); os.Exit(code)"}

const profilerSource = `package main

import (
	"os"
	"runtime/pprof"
)

var stopProfile = pprof.StopCPUProfile

func init() {
	if len(os.Args) < 2 || (os.Args[1] != "server" && os.Args[1] != "dev") {
		return
	}
	file, err := os.CreateTemp(%q, "*.pprof")
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		panic(err)
	}
}
`

// buildProfiled builds this checkout into dir. Each server writes a CPU profile of its whole run
// into the directory profiles.
func buildProfiled(ctx context.Context, dir, profiles string) (program, error) {
	if err := os.MkdirAll(profiles, 0o755); err != nil {
		return program{}, err
	}
	return profiled.build(ctx, dir, fmt.Sprintf(profilerSource, profiles))
}
